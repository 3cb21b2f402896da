import java.sql.DriverManager;

public class Client {
  static void print(java.sql.ResultSet rows, String... columns) throws Exception {
    while (rows.next()) {
      for (var column : columns) System.out.print(rows.getString(column) + ",");
    }
    System.out.print(";");
  }

  public static void main(String[] args) throws Exception {
    java.util.TimeZone.setDefault(java.util.TimeZone.getTimeZone("GMT+02:00"));
    try (var c = DriverManager.getConnection(args[0])) {
      c.setAutoCommit(false);
      var query = c.prepareStatement("SELECT n + ?, ? FROM (VALUES (1)) t(n)");
      query.setLong(1, 41);
      query.setString(2, "it's");
      var rows = query.executeQuery();
      rows.next();
      System.out.println(rows.getLong(1) + " " + rows.getString(2) + " " + c.getSchema());
      query = c.prepareStatement(
          "SELECT CAST(? AS TIMESTAMP_LTZ(3)) a, CAST(? AS DATE) b, CAST(? AS TIME) c, ? d, ? e, ? f");
      query.setTimestamp(1, java.sql.Timestamp.valueOf("2024-02-29 13:00:00.5"));
      query.setDate(2, java.sql.Date.valueOf("2024-02-29"));
      query.setTime(3, java.sql.Time.valueOf("13:00:00"));
      query.setBytes(4, new byte[] {1});
      query.setBigDecimal(5, new java.math.BigDecimal("1E-7"));
      query.setObject(6, new int[] {1, 2});
      print(query.executeQuery(), "a", "b", "c", "d", "e", "f");
      c.createStatement().execute("CREATE TABLE a_b (id BIGINT, price DECIMAL(7, 2)) WITH ('connector' = 'datagen')");
      c.commit();
      var meta = c.getMetaData();
      print(meta.getCatalogs(), "TABLE_CAT");
      print(meta.getSchemas(), "TABLE_SCHEM");
      print(meta.getTables(null, null, "a%", new String[] {"TABLE", "VIEW"}), "TABLE_NAME", "TABLE_TYPE");
      print(meta.getColumns(null, "default%", "a\\_b", "p%"),
          "COLUMN_NAME", "TYPE_NAME", "COLUMN_SIZE", "DECIMAL_DIGITS");
    }
  }
}
