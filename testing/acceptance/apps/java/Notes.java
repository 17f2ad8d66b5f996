import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.security.SecureRandom;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;

public class Notes {
    private static final SecureRandom RANDOM = new SecureRandom();
    private static final Map<UUID, String> NOTES = new HashMap<>();

    public static void main(String[] args) throws IOException {
        int port = Integer.parseInt(System.getenv().getOrDefault("PORT", "8000"));
        HttpServer server = HttpServer.create(new InetSocketAddress("127.0.0.1", port), 0);
        server.createContext("/", exchange -> answer(exchange, 200, "{}"));
        server.createContext("/notes", Notes::notes);
        server.createContext("/draw", Notes::draw);
        server.setExecutor(null);
        server.start();
    }

    private static void notes(HttpExchange exchange) throws IOException {
        if (exchange.getRequestMethod().equals("POST")) {
            UUID id = UUID.randomUUID();
            String text = new String(exchange.getRequestBody().readAllBytes());
            NOTES.put(id, "{\"created\":\"" + Instant.now() + "\",\"note\":" + text + "}");
            answer(exchange, 201, "{\"id\":\"" + id + "\"}");
        } else {
            answer(exchange, 200, "[" + String.join(",", NOTES.values()) + "]");
        }
    }

    private static void draw(HttpExchange exchange) throws IOException {
        List<Integer> order = new ArrayList<>(List.of(1, 2, 3, 4, 5, 6));
        Collections.shuffle(order, RANDOM);
        String at = "\",\"at\":" + System.currentTimeMillis();
        answer(exchange, 200, "{\"order\":\"" + order + at + "}");
    }

    private static void answer(HttpExchange exchange, int status, String json) throws IOException {
        byte[] body = json.getBytes();
        exchange.getResponseHeaders().set("Content-Type", "application/json");
        exchange.sendResponseHeaders(status, body.length);
        exchange.getResponseBody().write(body);
        exchange.close();
    }
}
