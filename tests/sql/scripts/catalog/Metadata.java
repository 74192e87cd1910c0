import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.util.StringJoiner;

/** Prints what JDBC learns about the tables of schema.sql, at the server that the PG variables name. */
public class Metadata {
    public static void main(String[] arguments) throws SQLException {
        var variables = System.getenv();
        var url = "jdbc:postgresql://%s:%s/%s".formatted(variables.get("PGHOST"), variables.get("PGPORT"), variables.get("PGDATABASE"));
        try (var connection = DriverManager.getConnection(url, variables.get("PGUSER"), variables.get("PGPASSWORD"))) {
            var data = connection.getMetaData();
            System.out.println(data.getDatabaseMajorVersion() + " " + connection.getSchema() + " " + data.getMaxTableNameLength());
            System.out.println(data.getCatalogs().next() + " " + data.getTypeInfo().next() + " " + data.getSQLKeywords().contains("returning"));
            print("schemas", data.getSchemas());
            print("tables", data.getTables(null, "public", "%", null));
            print("functions", data.getFunctions(null, "public", "%"));
            print("procedures", data.getProcedures(null, "public", "%"));
            print("privileges", data.getTablePrivileges(null, "public", "orders"));
            for (var name : new String[][] {{"public", "customers"}, {"public", "orders"}, {"billing", "lines"}}) {
                print("columns", data.getColumns(null, name[0], name[1], "%"));
                print("primary key", data.getPrimaryKeys(null, name[0], name[1]));
                print("identifier", data.getBestRowIdentifier(null, name[0], name[1], 0, false));
                print("imported keys", data.getImportedKeys(null, name[0], name[1]));
                print("exported keys", data.getExportedKeys(null, name[0], name[1]));
                print("indexes", data.getIndexInfo(null, name[0], name[1], false, true));
            }
            var columns = connection.createStatement().executeQuery("select id, age, 1 from customers").getMetaData();
            for (int column = 1; column <= columns.getColumnCount(); column++) {
                System.out.printf("%s %s %d %b%n", columns.getTableName(column), columns.getColumnTypeName(column),
                    columns.isNullable(column), columns.isAutoIncrement(column));
            }
        }
    }

    static void print(String title, ResultSet rows) throws SQLException {
        System.out.println(title);
        var columns = rows.getMetaData();
        while (rows.next()) {
            var line = new StringJoiner("|", "  ", "");
            for (int column = 1; column <= columns.getColumnCount(); column++) {
                // These depend on the storage engine.
                if (!columns.getColumnLabel(column).matches("(?i)pages|cardinality")) {
                    line.add(rows.getString(column));
                }
            }
            System.out.println(line);
        }
    }
}
