package shop;

import java.util.List;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.cloud.client.discovery.DiscoveryClient;
import org.springframework.core.env.Environment;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;

/** Shows what Spring Cloud Consul has read from its agent. */
@SpringBootApplication
@RestController
public class Shop {
  private final Environment environment;
  private final DiscoveryClient discovery;

  Shop(Environment environment, DiscoveryClient discovery) {
    this.environment = environment;
    this.discovery = discovery;
  }

  public static void main(String[] args) {
    SpringApplication.run(Shop.class, args);
  }

  @GetMapping("/greeting")
  String greeting() {
    return environment.getProperty("greeting");
  }

  @GetMapping("/stock")
  List<Integer> stock() {
    return discovery.getInstances("stock").stream().map(instance -> instance.getPort()).toList();
  }
}
