// Iceberg's REST catalog, and beside it another engine on Iceberg's Java library, which share a JVM.
//
//   java IcebergServer DIR PORT [URL OF S3]
//
// POST /engine takes {"table": "db.t", "op": ...}, with the operations of run. Rows are arrays in the order of the
// schema, with values in the JSON of Iceberg's specification, except that a struct is an array too.

import com.fasterxml.jackson.databind.*;
import com.fasterxml.jackson.databind.node.*;
import jakarta.servlet.http.*;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.util.*;
import org.apache.hadoop.conf.Configuration;
import org.apache.iceberg.*;
import org.apache.iceberg.catalog.TableIdentifier;
import org.apache.iceberg.data.*;
import org.apache.iceberg.data.Record;
import org.apache.iceberg.data.parquet.GenericParquetReaders;
import org.apache.iceberg.deletes.*;
import org.apache.iceberg.encryption.EncryptedOutputFile;
import org.apache.iceberg.expressions.Expressions;
import org.apache.iceberg.io.*;
import org.apache.iceberg.jdbc.JdbcCatalog;
import org.apache.iceberg.rest.*;
import org.apache.iceberg.types.*;
import org.eclipse.jetty.ee10.servlet.*;
import org.eclipse.jetty.http.UriCompliance;
import org.eclipse.jetty.server.HttpConnectionFactory;
import org.eclipse.jetty.server.Server;

public class IcebergServer extends HttpServlet {
  static final ObjectMapper JSON = new ObjectMapper();
  static final JdbcCatalog catalog = new JdbcCatalog();

  public static void main(String[] args) throws Exception {
    var properties = new HashMap<>(Map.of("uri", "jdbc:sqlite:" + args[0] + "/catalog.db?synchronous=off",
        "clients", "1", "warehouse", "file://" + args[0] + "/warehouse", "io-impl", Files.class.getName(),
        "jdbc.schema-version", "V1"));
    if (args.length > 2 && !args[2].isEmpty()) {
      properties.putAll(Map.of("s3.endpoint", args[2], "s3.path-style-access", "true", "client.region", "us-east-1",
          "s3.access-key-id", "test", "s3.secret-access-key", "testtest"));
    }
    catalog.setConf(new Configuration(false));
    catalog.initialize("test", properties);
    var handler = new ServletContextHandler();
    handler.addServlet(new ServletHolder(new IcebergServer()), "/engine");
    handler.addServlet(new ServletHolder(new RESTCatalogServlet(new RESTCatalogAdapter(catalog))), "/*");
    var server = new Server(new InetSocketAddress("127.0.0.1", Integer.parseInt(args[1])));
    // By default, Jetty refuses the escapes of names with a percent sign, and those that separate nested namespaces.
    server.getConnectors()[0].getConnectionFactory(HttpConnectionFactory.class).getHttpConfiguration()
        .setUriCompliance(UriCompliance.UNSAFE);
    handler.getServletHandler().setDecodeAmbiguousURIs(true);
    server.setHandler(handler);
    server.start();
  }

  /** Local files without Hadoop, which starts a process for each, and S3 if it is configured. */
  public static class Files implements FileIO {
    Map<String, String> properties;
    FileIO s3;

    public void initialize(Map<String, String> properties) { this.properties = properties; }

    public Map<String, String> properties() { return Map.of(); }

    synchronized FileIO s3() {
      if (!properties.containsKey("s3.endpoint")) throw new IllegalArgumentException("ICEBERG_S3 was not set");
      if (s3 == null) s3 = CatalogUtil.loadFileIO("org.apache.iceberg.aws.s3.S3FileIO", properties, null);
      return s3;
    }

    static java.io.File local(String location) { return new java.io.File(location.replaceFirst("^file:", "")); }

    public InputFile newInputFile(String location) {
      if (location.startsWith("s3")) return s3().newInputFile(location);
      var file = org.apache.iceberg.Files.localInput(local(location));
      return new InputFile() {
        public long getLength() { return file.getLength(); }
        public SeekableInputStream newStream() { return file.newStream(); }
        public String location() { return location; }
        public boolean exists() { return file.exists(); }
      };
    }

    public OutputFile newOutputFile(String location) {
      if (location.startsWith("s3")) return s3().newOutputFile(location);
      var file = org.apache.iceberg.Files.localOutput(local(location));
      return new OutputFile() {
        public PositionOutputStream create() { return file.create(); }
        public PositionOutputStream createOrOverwrite() { return file.createOrOverwrite(); }
        public String location() { return location; }
        public InputFile toInputFile() { return newInputFile(location); }
      };
    }

    public void deleteFile(String location) {
      if (location.startsWith("s3")) s3().deleteFile(location); else local(location).delete();
    }
  }

  protected void doPost(HttpServletRequest request, HttpServletResponse response) throws IOException {
    try {
      var body = JSON.readTree(request.getInputStream());
      var answer = run(catalog.loadTable(TableIdentifier.parse(body.get("table").asText())), body);
      response.getOutputStream().write(JSON.writeValueAsBytes(answer));
    } catch (Exception | Error e) {
      response.setStatus(e instanceof org.apache.iceberg.exceptions.ValidationException ? 409 : 500);
      e.printStackTrace(response.getWriter());
    }
  }

  static ArrayNode run(Table table, JsonNode request) throws IOException {
    var answer = JSON.createArrayNode();
    var schema = table.schema();
    switch (request.get("op").asText()) {
      case "read" -> { // of the current snapshot, or of "snapshot", with the current schema
        var scan = IcebergGenerics.read(table);
        if (request.has("snapshot")) scan = scan.useSnapshot(request.get("snapshot").asLong());
        try (var rows = scan.project(schema).build()) {
          for (var row : rows) answer.add(toJson(schema.asStruct(), row));
        }
      }
      case "append" -> { // "rows"
        var append = table.newAppend();
        writeData(table, records(schema, request.get("rows"))).forEach(append::appendFile);
        append.commit();
      }
      case "upsert" -> { // equality deletes of the "rows" and "deletes" by the "key" columns, as Flink writes them
        var delta = table.newRowDelta();
        var rows = records(schema, request.get("rows"));
        writeData(table, rows).forEach(delta::addRows);
        rows.addAll(records(schema, request.get("deletes")));
        var key = schema.select(JSON.convertValue(request.get("key"), String[].class));
        var writers = writers(table).equalityDeleteRowSchema(key)
            .equalityFieldIds(key.columns().stream().mapToInt(Types.NestedField::fieldId).toArray()).build();
        for (var partition : byPartition(table, rows).entrySet()) {
          var writer = writers.newEqualityDeleteWriter(newFile(table), table.spec(), partition.getKey());
          for (var row : partition.getValue()) {
            var deleted = GenericRecord.create(key);
            key.columns().forEach(column -> deleted.setField(column.name(), row.getField(column.name())));
            writer.write(deleted);
          }
          writer.close();
          delta.addDeletes(writer.toDeleteFile());
        }
        delta.commit();
      }
      case "delete" -> deleteByPosition(table, request);
      case "compact" -> compact(table);
      // Naming an ID turns off the incremental cleanup, which deletes a Puffin file that still has a live vector.
      case "expire" -> table.expireSnapshots().expireSnapshotId(-1).expireOlderThan(System.currentTimeMillis() + 1)
          .commit();
      case "rewrite-manifests" -> table.rewriteManifests().clusterBy(file -> 0).commit();
      case "truncate" -> table.newDelete().deleteFromRowFilter(Expressions.alwaysTrue()).commit();
      case "rollback" -> table.manageSnapshots().rollbackTo(request.get("snapshot").asLong()).commit();
      case "tag" -> table.manageSnapshots()
          .createTag(request.get("name").asText(), table.currentSnapshot().snapshotId()).commit();
      case "branch" -> table.manageSnapshots().createBranch(request.get("name").asText()).commit();
      case "add-column" -> { // "name" and "type", in the struct "parent", with the "default" of format 3
        var type = Types.fromPrimitiveString(request.get("type").asText());
        var value = request.has("default") ? Expressions.lit(
            SingleValueParser.fromJson(type, request.get("default"))) : null;
        table.updateSchema()
            .addColumn(request.path("parent").asText(null), request.get("name").asText(), type, null, value).commit();
      }
      case "rename-column" -> table.updateSchema()
          .renameColumn(request.get("name").asText(), request.get("to").asText()).commit();
      case "drop-column" -> table.updateSchema().deleteColumn(request.get("name").asText()).commit();
      case "promote-column" -> table.updateSchema().makeColumnOptional(request.get("name").asText())
          .updateColumn(request.get("name").asText(), Types.fromPrimitiveString(request.get("type").asText())).commit();
      case "partition-by" -> table.updateSpec().addField(request.get("name").asText()).commit();
      default -> throw new IllegalArgumentException("unknown operation " + request.get("op"));
    }
    return answer;
  }

  static EncryptedOutputFile newFile(Table table) {
    return OutputFileFactory.builderFor(table, 0, 0).build().newOutputFile();
  }

  static GenericFileWriterFactory.Builder writers(Table table) { return new GenericFileWriterFactory.Builder(table); }

  static Map<PartitionKey, List<Record>> byPartition(Table table, List<Record> rows) {
    var partitions = new LinkedHashMap<PartitionKey, List<Record>>();
    var wrapper = new InternalRecordWrapper(table.schema().asStruct());
    for (var row : rows) {
      var key = new PartitionKey(table.spec(), table.schema());
      key.partition(wrapper.wrap(row));
      partitions.computeIfAbsent(table.spec().isUnpartitioned() ? null : key, k -> new ArrayList<>()).add(row);
    }
    return partitions;
  }

  static List<DataFile> writeData(Table table, List<Record> rows) throws IOException {
    var files = new ArrayList<DataFile>();
    var writers = writers(table).build();
    for (var partition : byPartition(table, rows).entrySet()) {
      var writer = writers.newDataWriter(newFile(table), table.spec(), partition.getKey());
      writer.write(partition.getValue());
      writer.close();
      files.add(writer.toDataFile());
    }
    return files;
  }

  /** Deletes the rows whose "column" has one of the "values". In format 2 one delete file serves a whole partition. */
  static void deleteByPosition(Table table, JsonNode request) throws IOException {
    var column = table.schema().findField(request.get("column").asText());
    var values = new HashSet<Object>();
    request.get("values").forEach(value -> values.add(fromJson(column.type(), value)));
    var delta = table.newRowDelta().validateFromSnapshot(table.currentSnapshot().snapshotId()).validateDeletedFiles();
    var tasks = new TreeMap<String, FileScanTask>();
    table.newScan().planFiles().forEach(task -> tasks.put(task.file().location(), task));
    var loader = new BaseDeleteLoader(file -> table.io().newInputFile(file.location()));
    var puffinFiles = OutputFileFactory.builderFor(table, 0, 0).format(FileFormat.PUFFIN).build();
    var vectors = new BaseDVFileWriter(puffinFiles, path -> {
      var earlier = tasks.get(path).deletes().stream()
          .filter(f -> f.content() == FileContent.POSITION_DELETES).toList();
      return earlier.isEmpty() ? null : loader.loadPositionDeletes(earlier, path);
    });
    var writers = new HashMap<String, PositionDeleteWriter<Record>>();
    var wanted = new Schema(column, MetadataColumns.ROW_POSITION);
    for (var task : tasks.values()) {
      try (var inFile = org.apache.iceberg.parquet.Parquet.read(table.io().newInputFile(task.file())).project(wanted)
          .createReaderFunc(type -> GenericParquetReaders.buildReader(wanted, type)).<Record>build()) {
        for (var row : inFile) {
          if (!values.contains(row.get(0))) continue;
          var path = task.file().location();
          if (TableUtil.formatVersion(table) >= 3) {
            vectors.delete(path, (Long) row.get(1), task.spec(), task.partition());
          } else {
            writers.computeIfAbsent(task.spec().specId() + task.spec().partitionToPath(task.partition()), key ->
                writers(table).build().newPositionDeleteWriter(newFile(table), task.spec(), task.partition()))
                .write(PositionDelete.<Record>create().set(path, (Long) row.get(1)));
          }
        }
      }
    }
    vectors.close();
    vectors.result().deleteFiles().forEach(delta::addDeletes);
    vectors.result().rewrittenDeleteFiles().forEach(delta::removeDeletes);
    for (var writer : writers.values()) {
      writer.close();
      delta.addDeletes(writer.toDeleteFile());
    }
    vectors.result().referencedDataFiles().forEach(path -> delta.validateDataFilesExist(List.of(path)));
    writers.values().forEach(writer -> delta.validateDataFilesExist(writer.referencedDataFiles()));
    delta.commit();
  }

  /** Writes the live rows again, in reverse order so that their positions change. */
  static void compact(Table table) throws IOException {
    var start = table.currentSnapshot();
    if (start == null) return;
    var rewrite = table.newRewrite().validateFromSnapshot(start.snapshotId())
        .dataSequenceNumber(start.sequenceNumber());
    var tasks = new ArrayList<FileScanTask>();
    table.newScan().useSnapshot(start.snapshotId()).planFiles().forEach(tasks::add);
    if (tasks.isEmpty()) return;
    for (var task : tasks) {
      rewrite.deleteFile(task.file());
      task.deletes().stream().filter(f -> f.content() == FileContent.POSITION_DELETES).forEach(rewrite::deleteFile);
    }
    var rows = new ArrayList<Record>();
    try (var live = IcebergGenerics.read(table).useSnapshot(start.snapshotId()).project(table.schema()).build()) {
      live.forEach(rows::add);
    }
    Collections.reverse(rows);
    writeData(table, rows).forEach(rewrite::addFile);
    rewrite.commit();
  }

  static List<Record> records(Schema schema, JsonNode rows) {
    var records = new ArrayList<Record>();
    if (rows != null) rows.forEach(row -> records.add((Record) fromJson(schema.asStruct(), row)));
    return records;
  }

  static Object fromJson(Type type, JsonNode node) {
    if (node == null || node.isNull()) return null;
    switch (type.typeId()) {
      case STRUCT:
        var record = GenericRecord.create(type.asStructType());
        for (int i = 0; i < record.size(); i++) {
          record.set(i, fromJson(type.asStructType().fields().get(i).type(), node.get(i)));
        }
        return record;
      case LIST:
        var list = new ArrayList<Object>();
        node.forEach(element -> list.add(fromJson(type.asListType().elementType(), element)));
        return list;
      case MAP:
        var map = new LinkedHashMap<Object, Object>();
        for (int i = 0; i < node.get("keys").size(); i++) {
          map.put(fromJson(type.asMapType().keyType(), node.get("keys").get(i)),
              fromJson(type.asMapType().valueType(), node.get("values").get(i)));
        }
        return map;
      case FLOAT: return Float.parseFloat(node.asText());
      case DOUBLE: return Double.parseDouble(node.asText());
      default: return GenericDataUtil.internalToGeneric(type, SingleValueParser.fromJson(type, node));
    }
  }

  static JsonNode toJson(Type type, Object value) throws IOException {
    if (value == null) return NullNode.instance;
    var array = JSON.createArrayNode();
    switch (type.typeId()) {
      case STRUCT:
        var fields = type.asStructType().fields();
        for (int i = 0; i < fields.size(); i++) array.add(toJson(fields.get(i).type(), ((Record) value).get(i)));
        return array;
      case LIST:
        for (var element : (List<?>) value) array.add(toJson(type.asListType().elementType(), element));
        return array;
      case MAP:
        var map = JSON.createObjectNode();
        var keys = map.putArray("keys");
        for (var entry : ((Map<?, ?>) value).entrySet()) {
          keys.add(toJson(type.asMapType().keyType(), entry.getKey()));
          array.add(toJson(type.asMapType().valueType(), entry.getValue()));
        }
        return map.set("values", array);
      case FLOAT: case DOUBLE: return DoubleNode.valueOf(((Number) value).doubleValue());
      case DECIMAL: return TextNode.valueOf(((java.math.BigDecimal) value).toPlainString());
      default:
        var holder = GenericRecord.create(Types.StructType.of(Types.NestedField.optional(1, "v", type)));
        holder.set(0, value);
        var internal = new InternalRecordWrapper(holder.struct()).wrap(holder).get(0, Object.class);
        return JSON.readTree(SingleValueParser.toJson(type, internal));
    }
  }
}
