package shop;

import java.net.URI;
import java.time.Instant;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.ThreadLocalRandom;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.http.ResponseEntity;
import org.springframework.jdbc.core.simple.JdbcClient;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestBody;
import org.springframework.web.bind.annotation.RestController;

/** Keeps items in an H2 file. */
@SpringBootApplication
@RestController
public class Shop {
    record Draft(String name) {}

    record Item(UUID id, String name, String created, long lot) {}

    private final JdbcClient database;

    Shop(JdbcClient database) {
        this.database = database;
    }

    public static void main(String[] arguments) {
        SpringApplication.run(Shop.class, arguments);
    }

    @GetMapping("/items")
    List<Item> list() {
        return database.sql("select * from items order by name").query(Item.class).list();
    }

    @PostMapping("/items")
    ResponseEntity<Item> add(@RequestBody Draft draft) {
        long lot = ThreadLocalRandom.current().nextLong(1_000_000);
        Item item = new Item(UUID.randomUUID(), draft.name(), Instant.now().toString(), lot);
        database.sql("insert into items values (:id, :name, :created, :lot)").paramSource(item).update();
        return ResponseEntity.created(URI.create("/items/" + item.id())).body(item);
    }
}
