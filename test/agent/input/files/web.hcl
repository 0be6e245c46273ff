# Two services and a check of the whole machine, as written for Consul.
service {
  name = "web"
  port = 8080
  tags = ["v2", "traefik.http.routers.web.rule=Host(`shop.example.org`)",]

  meta {
    version = 1.10
    "owner team" = "shop"
  }

  weights = { passing = 10, warning = 1 }

  check {
    id       = "web-http"
    http     = "http://127.0.0.1:8080/healthz"
    method   = "POST"
    header {
      Host = ["shop.example.org"]
    }
    body     = <<-EOT
      {"deep": true}
      EOT
    interval = "1m30s" // Go's syntax
  }
}

/* A second block of the same name adds a service. */
services = [
  {
    name   = "db"
    checks = [
      { args = ["/bin/sh", "-c", "test -n \"${HOME}\""], shell = "/bin/sh", interval = "10s" },
      { ttl = ".5h", token = "unused" },
    ]
  },
]

check {
  name = "disk"
  ttl  = "30s"
}
