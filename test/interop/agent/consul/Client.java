import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse.BodyHandlers;

/** Sends each request, given as "METHOD URL BODY", with the JDK's default client, which offers an upgrade to HTTP/2. */
public class Client {
  public static void main(String[] requests) throws Exception {
    var client = HttpClient.newHttpClient();
    for (var line : requests) {
      var words = line.split(" ", 3);
      var body = words.length > 2 ? BodyPublishers.ofString(words[2]) : BodyPublishers.noBody();
      var request = HttpRequest.newBuilder(URI.create(words[1])).method(words[0], body).build();
      var response = client.send(request, BodyHandlers.ofString());
      System.out.println((response.statusCode() + " " + response.body().lines().findFirst().orElse("")).strip());
    }
  }
}
