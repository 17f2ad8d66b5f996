// Does what app.py describes, with HttpURLConnection, and with an HttpClient that follows redirects.

import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.io.InputStream;
import java.net.CookieHandler;
import java.net.CookieManager;
import java.net.HttpURLConnection;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse.BodyHandlers;
import java.util.List;
import java.util.Objects;
import java.util.function.UnaryOperator;

final class Caller {
    private record Call(String method, URI url, byte[] body, String key) {
        static Call of(String line) {
            String[] words = line.split(" ", -1);
            byte[] body = List.of("POST", "PUT", "PATCH").contains(words[0]) ? "cents=5".getBytes() : null;
            String key = words[1].equals("FIRST") ? System.getenv("KEY") : null;
            return new Call(words[0], URI.create(System.getenv(words[1]) + words[2]), body, key);
        }

        String withConnection() throws IOException {
            var connection = (HttpURLConnection) url.toURL().openConnection();
            connection.setRequestMethod(method);
            if (key != null) connection.setRequestProperty("Authorization", key);
            connection.setDoOutput(body != null);
            if (body != null) connection.getOutputStream().write(body);
            int status = connection.getResponseCode();
            try (InputStream content = status < 400 ? connection.getInputStream() : connection.getErrorStream()) {
                return result(status, content == null ? 0 : content.readAllBytes().length, connection::getHeaderField);
            }
        }

        String with(HttpClient client) throws IOException, InterruptedException {
            var content = body == null ? BodyPublishers.noBody() : BodyPublishers.ofByteArray(body);
            var request = HttpRequest.newBuilder(url).method(method, content);
            if (key != null) request.header("Authorization", key);
            var response = client.send(request.build(), BodyHandlers.ofByteArray());
            return result(response.statusCode(), response.body().length, name -> response.headers().firstValue(name).orElse(null));
        }

        private String result(int status, int length, UnaryOperator<String> field) {
            String stated = method.equals("HEAD") ? field.apply("content-length") : null;
            return status + " " + length + " " + Objects.toString(field.apply("retry-after"), "-") + " " + Objects.toString(stated, "-");
        }
    }

    static void main() throws IOException {
        var cookies = new CookieManager();
        CookieHandler.setDefault(cookies);
        var client = HttpClient.newBuilder().cookieHandler(cookies).followRedirects(HttpClient.Redirect.NORMAL).build();
        var server = HttpServer.create(new InetSocketAddress("127.0.0.1", Integer.parseInt(System.getenv("PORT"))), 0);
        server.createContext("/", exchange -> {
            cookies.getCookieStore().removeAll();
            boolean usesClient = exchange.getRequestURI().getPath().equals("/HttpClient");
            var results = new StringBuilder();
            for (String line : new String(exchange.getRequestBody().readAllBytes()).split("\n")) {
                try {
                    results.append(usesClient ? Call.of(line).with(client) : Call.of(line).withConnection());
                } catch (IOException | InterruptedException | IllegalArgumentException _) {
                    results.append("error");
                }
                results.append("\n");
            }
            exchange.sendResponseHeaders(200, results.length());
            exchange.getResponseBody().write(results.toString().getBytes());
            exchange.close();
        });
        server.start();
    }
}
