import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.security.SecureRandom;
import java.util.List;
import java.util.Random;
import java.util.SplittableRandom;
import java.util.UUID;
import java.util.concurrent.Executors;
import java.util.concurrent.ThreadLocalRandom;

/** Draws from each of the JDK's generators, on the main thread or on a new one. */
public class Draws {
    public static void main(String[] arguments) throws Exception {
        System.out.println(UUID.randomUUID());
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null; ) {
            switch (line) {
                case "main" -> System.out.println(stateless());
                case "pool" -> System.out.println(Executors.newCachedThreadPool().submit(Draws::stateless).get());
                case "seeded" -> System.out.println(seeded());
                case "temporary" -> System.out.println(System.getProperty("java.io.tmpdir"));
                default -> { }
            }
        }
    }

    private static List<Object> stateless() throws Exception {
        return List.of(UUID.randomUUID(), new SecureRandom().nextLong(), new Random().nextLong(),
                ThreadLocalRandom.current().nextLong(), SecureRandom.getInstanceStrong().nextLong());
    }

    private static List<Object> seeded() throws Exception {
        return List.of(Math.random(), new SplittableRandom().nextLong(),
                SecureRandom.getInstance("SHA1PRNG").nextLong(), SecureRandom.getInstance("DRBG").nextLong());
    }
}
