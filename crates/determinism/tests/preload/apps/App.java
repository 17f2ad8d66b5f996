import java.io.BufferedReader;
import java.io.File;
import java.io.FileWriter;
import java.io.InputStreamReader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;

/** Runs one command for each line of its input, as the C app does. */
public class App {
    public static void main(String[] arguments) throws Exception {
        System.out.println("started");
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null; ) {
            if (line.equals("wait")) {
                long end = System.currentTimeMillis() + 200;
                while (System.currentTimeMillis() < end) Thread.sleep(20);
                System.out.println(System.currentTimeMillis());
            } else if (line.equals("sleep")) {
                System.currentTimeMillis();
                Thread.sleep(3000);
                System.out.println(System.currentTimeMillis());
            } else if (line.equals("files")) {
                System.out.println(files());
            }
        }
    }

    private static String files() throws Exception {
        Files.createDirectory(Path.of("made"));
        try (FileWriter writer = new FileWriter("made/written")) {
            writer.write("x");
        }
        Files.copy(Path.of("made/written"), Path.of("made/copied"));
        StringBuilder times = new StringBuilder();
        for (String name : new String[] {"made", "made/written", "made/copied"}) {
            BasicFileAttributes about = Files.readAttributes(Path.of(name), BasicFileAttributes.class);
            times.append(new File(name).lastModified()).append(' ');
            times.append(about.creationTime().toMillis()).append(' ');
        }
        return times.toString();
    }
}
