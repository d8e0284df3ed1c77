import com.zaxxer.hikari.HikariDataSource;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.sql.*;
import java.util.*;
import java.util.concurrent.*;

/** Lets 50 users change their rows through a pool of 5 connections. The PG* environment variables name the database. */
public class PooledUsers {
    static void change(HikariDataSource pool, int user, String statement) throws SQLException {
        try (Connection c = pool.getConnection();
             PreparedStatement set = c.prepareStatement("SELECT current_setting('graven.claimed_actor', true), "
                 + "set_config('graven.claimed_actor', ?, true), set_config('graven.reason', ?, true)");
             PreparedStatement change = c.prepareStatement(statement)) {
            set.setString(1, "user " + user);
            set.setString(2, statement.split(" ")[0] + " " + user);
            ResultSet before = set.executeQuery();
            before.next();
            String left = Objects.toString(before.getString(1), "");
            if (!left.isEmpty()) throw new AssertionError("user " + user + " got a connection of " + left);
            change.setInt(1, user);
            change.execute();
            c.commit();
        }
    }

    public static void main(String[] args) throws Exception {
        ExecutorService threads = Executors.newCachedThreadPool();
        try (HikariDataSource pool = new HikariDataSource()) {
            String database = URLEncoder.encode(System.getenv("PGDATABASE"), StandardCharsets.UTF_8);
            pool.setJdbcUrl("jdbc:postgresql://" + System.getenv("PGHOST") + ":" + System.getenv("PGPORT") + "/" + database);
            pool.setUsername(System.getenv("PGUSER"));
            pool.setPassword(System.getenv("PGPASSWORD"));
            pool.setMaximumPoolSize(5);
            pool.setAutoCommit(false);
            List<Future<?>> users = new ArrayList<>();
            for (int i = 0; i < 50; i++) {
                int user = i;
                users.add(threads.submit(() -> {
                    change(pool, user, "INSERT INTO visits VALUES (?, 120)");
                    change(pool, user, "UPDATE visits SET pulse = 72 WHERE id = ?");
                    change(pool, user, "DELETE FROM visits WHERE id = ?");
                    return null;
                }));
            }
            for (Future<?> user : users) user.get();
        } finally {
            threads.shutdown();
        }
    }
}
