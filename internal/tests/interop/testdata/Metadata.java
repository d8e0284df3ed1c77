import java.math.BigDecimal;
import java.sql.*;
import java.util.*;

/** Uses a database over JDBC, and finds out what there is as reporting tools do. */
public class Metadata {
    interface Question { ResultSet ask() throws SQLException; }

    /** The values of one column of an answer. */
    static List<String> column(Question q, String name) throws SQLException {
        List<String> out = new ArrayList<>();
        try (ResultSet r = q.ask()) {
            while (r.next()) out.add(r.getString(name));
        }
        return out;
    }

    static void want(Object got, Object want) {
        if (!want.equals(got)) throw new AssertionError("got " + got + ", wanted " + want);
    }

    public static void main(String[] args) throws Exception {
        try (Connection c = DriverManager.getConnection(args[0], "admin", args[1]); Statement s = c.createStatement()) {
            s.execute("CREATE TABLE jars (id serial PRIMARY KEY, name varchar(20) UNIQUE, n numeric(8,2), at timestamptz)");
            s.execute("CREATE TABLE lids (id int REFERENCES jars, x text)");
            try (PreparedStatement p = c.prepareStatement("INSERT INTO jars (name, n, at) VALUES (?, ?, ?)", Statement.RETURN_GENERATED_KEYS)) {
                for (int i = 0; i < 10; i++) {
                    p.setString(1, "jar " + i);
                    p.setBigDecimal(2, new BigDecimal("1.5"));
                    p.setTimestamp(3, new Timestamp(1000));
                    p.addBatch();
                }
                p.executeBatch();
                want(column(p::getGeneratedKeys, "id").size(), 10);
            }
            for (int i = 0; i < 8; i++) { // after five times the driver prepares it in the server
                try (PreparedStatement p = c.prepareStatement("SELECT n, at FROM jars WHERE id = ?")) {
                    p.setInt(1, 3);
                    ResultSet r = p.executeQuery();
                    want(r.next(), true);
                    want(r.getBigDecimal(1), new BigDecimal("1.50"));
                    want(r.getTimestamp(2), new Timestamp(1000));
                }
            }
            c.setAutoCommit(false);
            s.setFetchSize(3); // so that a portal is read in parts
            want(column(() -> s.executeQuery("SELECT id FROM jars"), "id").size(), 10);
            c.setAutoCommit(true);

            DatabaseMetaData m = c.getMetaData();
            want(column(() -> m.getTables(null, "public", "%ars", new String[] {"TABLE"}), "TABLE_NAME"), List.of("jars"));
            want(column(() -> m.getColumns(null, "public", "jars", "%"), "TYPE_NAME"), List.of("serial", "varchar", "numeric", "timestamptz"));
            want(column(() -> m.getTables(null, "graven", "jars%", new String[] {"VIEW"}), "TABLE_NAME"), List.of("jars_history"));
            want(column(() -> m.getColumns(null, "graven", "jars_history", "seq"), "TYPE_NAME"), List.of("int8"));
            want(column(() -> m.getTablePrivileges(null, "graven", "jars_history"), "PRIVILEGE"), List.of("SELECT"));
            want(column(() -> m.getPrimaryKeys(null, "public", "jars"), "COLUMN_NAME"), List.of("id"));
            want(column(() -> m.getImportedKeys(null, "public", "lids"), "PKTABLE_NAME"), List.of("jars"));
            want(column(() -> m.getExportedKeys(null, "public", "jars"), "FKTABLE_NAME"), List.of("lids"));
            want(column(() -> m.getIndexInfo(null, "public", "jars", true, true), "INDEX_NAME"), List.of("jars_name_key", "jars_pkey"));
            want(column(() -> m.getBestRowIdentifier(null, "public", "jars", 0, true), "COLUMN_NAME"), List.of("id"));
            want(column(m::getSchemas, "TABLE_SCHEM").contains("public"), true);
            want(column(m::getTypeInfo, "TYPE_NAME").contains("jsonb"), true);
            want(m.getSQLKeywords().contains("analyse"), true);
            try (ResultSet r = s.executeQuery("SELECT id, n + 1 AS more FROM jars")) {
                want(r.getMetaData().getPrecision(2) >= 0 && r.getMetaData().isAutoIncrement(1), true);
            }
        }
    }
}
