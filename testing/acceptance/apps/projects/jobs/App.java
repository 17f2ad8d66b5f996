// A periodic job that stores random numbers, and sessions that a timer ends. The JDK has no database, so a
// file takes its place.
import module java.base;
import module jdk.httpserver;

final Path runs = Path.of("runs");
final Set<String> sessions = ConcurrentHashMap.newKeySet();
final ScheduledExecutorService timers = Executors.newSingleThreadScheduledExecutor();

synchronized void record(String line) {
    try {
        var text = line + " " + System.currentTimeMillis() + "\n";
        Files.writeString(runs, text, StandardOpenOption.CREATE, StandardOpenOption.APPEND);
    } catch (IOException error) {
        throw new UncheckedIOException(error);
    }
}

void spin() {
    while (true) Thread.onSpinWait();
}

String answer(String[] parts) throws Exception {
    switch (parts[1]) {
        case "login" -> {
            var token = UUID.randomUUID().toString();
            sessions.add(token);
            Runnable expire = () -> {
                sessions.remove(token);
                record(token);
            };
            timers.schedule(expire, 1500, TimeUnit.MILLISECONDS);
            return token;
        }
        case "session" -> {
            return String.valueOf(sessions.contains(parts[2]));
        }
        case "sleep" -> Thread.sleep(Long.parseLong(parts[2]));
        case "endless" -> timers.schedule(this::spin, 10, TimeUnit.MILLISECONDS);
        default -> {}
    }
    var lines = Files.readAllLines(runs);
    return lines.size() + " " + lines.getLast();
}

void main(String[] arguments) throws IOException {
    record("start");
    long period = Long.parseLong(arguments[0]);
    Runnable job = () -> record(UUID.randomUUID() + " " + ThreadLocalRandom.current().nextLong());
    timers.scheduleAtFixedRate(job, period, period, TimeUnit.MILLISECONDS);
    var server = HttpServer.create(new InetSocketAddress("127.0.0.1", Integer.parseInt(System.getenv("PORT"))), 0);
    server.createContext("/", exchange -> {
        try (exchange) {
            var body = answer(exchange.getRequestURI().getPath().split("/", -1)).getBytes();
            exchange.sendResponseHeaders(200, body.length);
            exchange.getResponseBody().write(body);
        } catch (Exception error) {
            throw new IOException(error);
        }
    });
    server.start();
}
