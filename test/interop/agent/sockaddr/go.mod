module hearsay/interop/sockaddr

go 1.25.0

require github.com/hashicorp/go-sockaddr v1.0.7

require github.com/hashicorp/errwrap v1.1.0 // indirect
