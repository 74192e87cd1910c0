import java.io.StringReader;
import java.io.StringWriter;
import java.math.BigDecimal;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.sql.Timestamp;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.LocalTime;
import java.time.OffsetDateTime;
import java.util.Objects;
import java.util.Properties;
import java.util.UUID;
import org.postgresql.PGConnection;
import org.postgresql.util.PGInterval;
import org.postgresql.util.PGobject;

/** JDBC against the server that the PG variables name. PostgreSQL passes too. */
public class JdbcSession {
    interface Action {
        void run() throws SQLException;
    }

    static Connection connection;

    public static void main(String[] arguments) throws Exception {
        var variables = System.getenv();
        var properties = new Properties();
        for (var name : new String[] {"user", "password", "sslmode", "sslrootcert"}) {
            properties.computeIfAbsent(name, key -> variables.get("PG" + name.toUpperCase()));
        }
        var address = variables.get("PGHOST") + ":" + variables.get("PGPORT") + "/" + variables.get("PGDATABASE");
        connection = DriverManager.getConnection("jdbc:postgresql://" + address, properties);
        same(true, connection.isValid(60));
        execute("drop table if exists items; create table items (id serial primary key, name text unique)");
        types();
        batches();
        transactions();
        cancellation();
        copy();
        connection.close();
    }

    static void types() throws SQLException {
        Object[][] samples = {
            {"boolean", true}, {"smallint", Short.MIN_VALUE}, {"integer", Integer.MAX_VALUE}, {"bigint", Long.MIN_VALUE},
            {"real", 0.1f}, {"double precision", -1e300}, {"numeric(20,2)", new BigDecimal("123456789012345678.90")},
            {"text", "Zo\u00eb \\"}, {"varchar(3)", "abc"}, {"char(3)", "ab "}, {"bytea", new byte[] {0, 92, -1}},
            {"date", LocalDate.of(2024, 2, 29)}, {"time", LocalTime.parse("23:59:59.000001")},
            {"timestamp", LocalDateTime.parse("1999-12-31T23:59:59.5")},
            {"timestamp", Timestamp.valueOf("2001-02-03 04:05:06.789")},
            {"timestamptz", OffsetDateTime.parse("2024-03-31T01:30:00.123456Z")},
            {"interval", new PGInterval(1, 2, 3, 4, 5, 6.5)}, {"uuid", new UUID(-1, 7)},
            {"json", object("json", "[1]")}, {"jsonb", object("jsonb", "{\"a\": [1, null]}")},
            {"integer[]", new Integer[] {1, null}}, {"text[]", new String[] {"a,b", "", null}},
        };
        for (var sample : samples) {
            execute("drop table if exists typed; create table typed (id int primary key, value " + sample[0] + ")");
            try (var insert = connection.prepareStatement("insert into typed values (?, ?) -- " + sample[0]);
                    var select = connection.prepareStatement("select value from typed where id = ? -- " + sample[0])) {
                // After five runs, the driver names a statement and switches to binary values.
                for (int id = 0; id < 7; id++) {
                    insert.setInt(1, id);
                    insert.setObject(2, sample[1]);
                    same(1, insert.executeUpdate());
                    select.setInt(1, id);
                    same(sample[1], first(select.executeQuery(), sample[1].getClass()));
                }
            }
        }
    }

    static void batches() throws SQLException {
        var insert = connection.prepareStatement("insert into items (name) values (?)", Statement.RETURN_GENERATED_KEYS);
        for (int index = 0; index < 100; index++) {
            insert.setString(1, "item " + index);
            insert.addBatch();
        }
        same(100, insert.executeBatch().length);
        same(1, first(insert.getGeneratedKeys(), Integer.class));
        insert.addBatch();
        fails("23505", insert::executeBatch);
    }

    static void transactions() throws SQLException {
        connection.setTransactionIsolation(Connection.TRANSACTION_SERIALIZABLE);
        same(Connection.TRANSACTION_SERIALIZABLE, connection.getTransactionIsolation());
        connection.setAutoCommit(false);
        execute("delete from items where id > 50");
        var savepoint = connection.setSavepoint();
        fails("22012", () -> execute("delete from items; select 1 / 0"));
        fails("25P02", () -> execute("select 1"));
        connection.rollback(savepoint);
        connection.commit();
        var select = connection.createStatement();
        select.setFetchSize(8);
        var rows = select.executeQuery("select id from items order by id");
        for (int id = 1; id <= 50; id++) {
            same(id, first(rows, Integer.class));
            execute("delete from items where id = " + (51 - id));
        }
        same(false, rows.next());
        connection.setAutoCommit(true);
    }

    static void cancellation() throws SQLException {
        var statement = connection.createStatement();
        statement.setQueryTimeout(1);
        fails("57014", () -> statement.execute("select pg_sleep(60)"));
    }

    static void copy() throws Exception {
        var copy = connection.unwrap(PGConnection.class).getCopyAPI();
        same(2L, copy.copyIn("copy items from stdin (format csv)", new StringReader("1,a\n2,\n")));
        var output = new StringWriter();
        copy.copyOut("copy (select * from items order by id) to stdout", output);
        same("1\ta\n2\t\\N\n", output.toString());
    }

    static PGobject object(String type, String value) throws SQLException {
        var object = new PGobject();
        object.setType(type);
        object.setValue(value);
        return object;
    }

    /** The first column of the next row. */
    static Object first(ResultSet rows, Class<?> type) throws SQLException {
        same(true, rows.next());
        if (type == byte[].class) {
            return rows.getBytes(1);
        }
        return type.isArray() ? rows.getArray(1).getArray() : rows.getObject(1, type);
    }

    static void execute(String text) throws SQLException {
        try (var statement = connection.createStatement()) {
            statement.execute(text);
        }
    }

    static void fails(String state, Action action) {
        try {
            action.run();
        } catch (SQLException error) {
            same(state, error.getSQLState());
            return;
        }
        throw new AssertionError("expected the error " + state);
    }

    static void same(Object expected, Object actual) {
        if (!Objects.deepEquals(expected, actual)) {
            throw new AssertionError("expected " + expected + ", got " + actual);
        }
    }
}
