import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.sql.*;

// Prepared statements of JDBC, while another connection alters their table.
public class Migrations {
    static Connection connect(String options) throws SQLException {
        String database = URLEncoder.encode(System.getenv("PGDATABASE"), StandardCharsets.UTF_8);
        String url = "jdbc:postgresql://" + System.getenv("PGHOST") + ":" + System.getenv("PGPORT") + "/" + database + options;
        return DriverManager.getConnection(url, System.getenv("PGUSER"), System.getenv("PGPASSWORD"));
    }

    static void insert(Connection c) throws SQLException {
        try (PreparedStatement s = c.prepareStatement("INSERT INTO payments (name, cents) VALUES (?, ?)", Statement.RETURN_GENERATED_KEYS)) {
            s.setString(1, "ann");
            s.setInt(2, 1);
            s.executeUpdate();
        }
    }

    public static void main(String[] args) throws SQLException {
        Statement admin = connect("").createStatement();
        admin.execute("CREATE TABLE payments (id serial PRIMARY KEY, name varchar(10), cents int)");
        Connection plain = connect(""), saving = connect("?autosave=conservative"), retrying = connect("");
        saving.setAutoCommit(false);
        retrying.setAutoCommit(false);
        int refused = 0;
        for (String migration : new String[] {"ALTER cents SET DEFAULT 0", "ADD COLUMN note text", "ALTER name TYPE varchar(40)", "ALTER cents TYPE bigint"}) {
            admin.execute("ALTER TABLE payments " + migration);
            for (int i = 0; i < 10; i++) { // the driver prepares a statement on the server at its fifth use
                insert(plain);
                insert(saving);
                saving.commit();
                try {
                    insert(retrying);
                } catch (SQLException e) {
                    if (!e.getSQLState().equals("0A000")) throw e;
                    refused++;
                    retrying.rollback();
                    insert(retrying);
                }
                retrying.commit();
            }
        }
        ResultSet rows = admin.executeQuery("SELECT count(*) FROM payments");
        rows.next();
        if (rows.getInt(1) != 120 || refused != 3) throw new AssertionError(rows.getInt(1) + " rows, and " + refused + " refusals");
    }
}
