// Records what the transform operator of Flink CDC makes of generated filters and projections:
//
//   mvn dependency:copy-dependencies -DoutputDirectory="$JARS"
//   java -cp "$JARS/*" Record.java SEED COUNT | gzip -9n > results.tsv.gz
//
// The stored file has the seed 1 and the count 4000. Each line has a kind (column, filter or projection), a text, and a
// value for each row. \N is NULL, and \E a failure. An expression that fails for all rows has no values.

import java.math.BigDecimal;
import java.time.*;
import java.time.format.DateTimeFormatter;
import java.util.*;
import java.util.regex.*;
import org.apache.flink.cdc.common.converter.JavaObjectConverter;
import org.apache.flink.cdc.common.event.*;
import org.apache.flink.cdc.common.schema.Schema;
import org.apache.flink.cdc.common.types.*;
import org.apache.flink.cdc.common.utils.SchemaUtils;
import org.apache.flink.cdc.runtime.operators.transform.PostTransformOperator;
import org.apache.flink.cdc.runtime.typeutils.*;
import org.apache.flink.streaming.api.operators.*;
import org.apache.flink.streaming.runtime.streamrecord.StreamRecord;

public class Record {
    static final ZoneId ZONE = ZoneId.of("Europe/Berlin");
    static final TableId TABLE = TableId.tableId("app", "t");
    static final int ROWS = 8;

    record Column(String name, DataType type, String values) {}

    static final String TIMES = "2024-01-31T23:30:00|2024-03-30T12:00:00.123456|2023-12-31T00:00:00|\\N|"
            + "2024-02-29T08:05:09.5|1969-07-20T20:17:40|9999-12-01T00:00:00|2024-10-27T00:30:00";
    static final List<Column> COLUMNS = List.of(
            new Column("id", DataTypes.INT().notNull(), "1|2|3|4|5|6|7|8"),
            new Column("i", DataTypes.INT(), "1|0|-7|\\N|25|2147483647|2|\\N"),
            new Column("n", DataTypes.SMALLINT(), "1|2|-1|\\N|0|300|\\N|10"),
            new Column("l", DataTypes.BIGINT(), "1|1700000000|-3|\\N|2|3000000000|0|10"),
            new Column("d", DataTypes.DECIMAL(10, 2), "1.00|2.50|-2.55|\\N|0.00|12345678.99|0.10|10.00"),
            new Column("e", DataTypes.DECIMAL(38, 18), "1|0.123456789012345678|-2.55|\\N|0|98765432109.5|0.1|3"),
            new Column("f", DataTypes.DOUBLE(), "1.0|2.5|-2.5|\\N|0.1|1.0E10|0.0|1.005"),
            new Column("r", DataTypes.FLOAT(), "1.0|0.1|-2.5|\\N|2.5|1.0E10|0.0|3.3"),
            new Column("b", DataTypes.BOOLEAN(), "true|false|true|\\N|\\N|false|true|false"),
            new Column("s", DataTypes.STRING(), "Alice|a||\\N| a b\t|Stra\u00dfe|x\ud83d\ude00y|xax"),
            new Column("t", DataTypes.STRING(), "1|2.5|true|\\N|yes| 7 |\\N|a"),
            new Column("w", DataTypes.STRING(), "2024-01-31|2024-01-31 10:20:30|2024-02-30|\\N|2024-1-5|"
                    + "2024-01-31T10:20:30|2024-01-31 10:20:30.456|2024-02-30 25:00:00"),
            new Column("dt", DataTypes.DATE(), TIMES.replaceAll("T[^|]*", "")),
            new Column("ts", DataTypes.TIMESTAMP(6), TIMES),
            new Column("due", DataTypes.TIMESTAMP(6), "2024-02-01T00:00:00|2024-03-31T12:00:00.5|"
                    + "2024-01-01T00:00:00|\\N|2024-02-29T08:05:09.5|2024-06-01T00:00:00|2024-01-01T00:00:00|\\N"),
            new Column("tz", DataTypes.TIMESTAMP_LTZ(6), TIMES));

    // The grammar has the leaves and the calls of each symbol. A small letter stands for a leaf.
    static final Map<String, String> LEAVES = Map.of(
            "B", "b;id > 3;i = 1;s = 'a';t IS NULL;id < 6;f >= 1",
            "I", "id;id;i;i;1;2;0;-1;10",
            "N", "id;i;n;l;l;d;d;e;f;f;r;1;2;2.5;0.1;3000000000",
            "S", "s;s;s;t;t;'a';'Alice';'';'1';__table_name__",
            "T", "ts;due;tz",
            "C", "=;=;<>;<;<=;>;>=",
            "O", "+;-;*;/;%",
            "U", "SECOND;MINUTE;HOUR;DAY;MONTH;YEAR",
            "F", "'yyyy-MM-dd';'yyyyMMdd';'yyyy-MM-dd HH:mm:ss';'HH:mm:ss.SSS';'ss.SSSSSS';'yy/M/d h a';'YYYY-ww u'",
            "P", "'a';'^A.*';'A%';'%a%';'_';'[a-c]+';'\\s';'(a)|x'");
    static final Map<String, String> CALLS = Map.of(
            "B", "#I #c #I;#N #c #N;#N #c #N;#S #c #S;#S #c #S;#T #c #T;#n #c '1';t #c 1;dt #c '2024-01-31';b = TRUE;"
                    + "b = 1;#B AND #B;#B OR #B;(#B OR #B) AND #B;NOT (#B);#N IS NULL;#S IS NOT NULL;(#B) IS TRUE;"
                    + "(#B) IS FALSE;(#B) IS NOT TRUE;(#B) IS NOT FALSE;(#B) IS NULL;#N BETWEEN #n AND #n;"
                    + "#I NOT BETWEEN 1 AND 5;#S BETWEEN 'A' AND 'b';#I IN (1, 2);#N IN (#n, #n);#S IN (#s, #s);"
                    + "#S NOT IN ('a', 'Alice');#I NOT IN (1, 2);#S LIKE #p;#S NOT LIKE #p;s LIKE #p ESCAPE '!';"
                    + "s IS NULL OR s <> #s;i IS NOT NULL AND i <> #i;CAST(#S AS BOOLEAN);CAST(#N AS BOOLEAN);"
                    + "IF(#B, #B, #B);dt #c TO_DATE(w);#s <> NULL",
            "I", "#I #o #I;#I #o (#I #o #I);(#I #o #I) #o #I;ABS(#I);CHAR_LENGTH(#S);CAST(#N AS INT);CAST(#S AS INT);"
                    + "CAST(#B AS INT);IF(#B, #I, #I);COALESCE(#I, #I);CASE WHEN #B THEN #I ELSE #I END;"
                    + "TIMESTAMPDIFF(#u, #T, #T);NULLIF(#I, #I);MOD(#I, 3)",
            "N", "#I #o #I;#N #o #N;#N #o #N;d #o d;ABS(#N);CEIL(#N);FLOOR(#N);ROUND(#N, 1);ROUND(#N, 0);ROUND(#N, -1);"
                    + "e #o d;e #o e;ROUND(#N, 4);COALESCE(d, CAST(#n AS DECIMAL(12, 1)));IF(#B, d, e);"
                    + "CAST(#N AS BIGINT);CAST(#N AS DOUBLE);CAST(#N AS FLOAT);CAST(#N AS TINYINT);"
                    + "CAST(#N AS DECIMAL(6, 1));CAST(#S AS DOUBLE);CAST(#S AS DECIMAL(10, 2));COALESCE(#N, #N);"
                    + "IF(#B, #N, #N);CASE WHEN #B THEN #N ELSE #N END;UNIX_TIMESTAMP(w);UNIX_TIMESTAMP(w, #f)",
            "S", "#S || #S;CONCAT(#S, '-', #S);UPPER(#S);LOWER(#S);TRIM(#S);TRIM(LEADING 'x' FROM #S);SUBSTR(#S, #i);"
                    + "SUBSTR(#S, #i, #i);SUBSTRING(#S FROM #i FOR 2);SUBSTRING(#S, -3);REGEXP_REPLACE(#S, #p, '-');"
                    + "REGEXP_REPLACE(#S, #p, '$1');CAST(#N AS VARCHAR);CAST(#B AS VARCHAR);CAST(#T AS VARCHAR);"
                    + "CAST(dt AS VARCHAR);CAST(#S AS VARCHAR(2));CAST(#S AS CHAR(3));COALESCE(#S, #S);IF(#B, #S, #S);"
                    + "CASE WHEN #B THEN 'yes' ELSE 'no' END;CASE WHEN #B THEN #S END;"
                    + "CASE #N WHEN 1 THEN #s WHEN 2 THEN #s ELSE #s END;DATE_FORMAT(#T, #f);DATE_FORMAT(dt, #f);"
                    + "FROM_UNIXTIME(l);FROM_UNIXTIME(#i, #f)",
            "T", "TIMESTAMPADD(#u, #i, #T);TIMESTAMPADD(#u, 24, #T);TO_TIMESTAMP(w);TO_TIMESTAMP(w, #f);TO_DATE(w);"
                    + "TO_DATE(w, #f);CAST(w AS TIMESTAMP);CAST(#T AS TIMESTAMP);CAST(#T AS TIMESTAMP(3));"
                    + "CAST(dt AS TIMESTAMP);TO_TIMESTAMP_LTZ(l, 0);TO_TIMESTAMP_LTZ(l, 3);TO_TIMESTAMP_LTZ(w);"
                    + "COALESCE(#T, #T)");

    static String generate(Random random, String symbol, int depth) {
        String[] choices = (depth > 0 && CALLS.containsKey(symbol) ? CALLS : LEAVES).get(symbol.toUpperCase()).split(";");
        return Pattern.compile("#(.)").matcher(choices[random.nextInt(choices.length)]).replaceAll(found ->
                Matcher.quoteReplacement(generate(random, found.group(1), random.nextInt(4) == 0 ? depth - 1 : 0)));
    }

    static Object valueOf(Column column, int row) {
        String text = column.values.split("\\|", -1)[row];
        return text.equals("\\N") ? null : switch (column.type.getTypeRoot()) {
            case INTEGER -> Integer.valueOf(text);
            case SMALLINT -> Short.valueOf(text);
            case BIGINT -> Long.valueOf(text);
            case DECIMAL -> new BigDecimal(text).setScale(((DecimalType) column.type).getScale());
            case DOUBLE -> Double.valueOf(text);
            case FLOAT -> Float.valueOf(text);
            case BOOLEAN -> Boolean.valueOf(text);
            case DATE -> LocalDate.parse(text);
            case TIMESTAMP_WITHOUT_TIME_ZONE -> LocalDateTime.parse(text);
            case TIMESTAMP_WITH_LOCAL_TIME_ZONE -> LocalDateTime.parse(text).atZone(ZONE).toInstant();
            default -> text;
        };
    }

    static String show(Object value) {
        if (value instanceof Instant instant) {
            value = LocalDateTime.ofInstant(instant, ZONE);
        }
        if (value instanceof LocalDateTime time) {
            return time.format(DateTimeFormatter.ofPattern("yyyy-MM-dd HH:mm:ss.SSSSSS"));
        }
        return value == null ? "\\N" : value.toString().replace("\t", "\\t");
    }

    static List<String> run(boolean isFilter, String text, Schema schema, List<Event> rows) throws Exception {
        var operator = PostTransformOperator.newBuilder().addTimezone(ZONE.getId())
                .addTransform("app.t", isFilter ? "id" : text + " AS x", isFilter ? text : null).build();
        Deque<Object> emitted = new ArrayDeque<>();
        var output = AbstractStreamOperator.class.getDeclaredField("output");
        output.setAccessible(true);
        output.set(operator, java.lang.reflect.Proxy.newProxyInstance(Output.class.getClassLoader(),
                new Class<?>[] {Output.class}, (self, method, args) -> emitted.add(((StreamRecord<?>) args[0]).getValue())));
        try {
            operator.open();
            operator.processElement(new StreamRecord<>(new CreateTableEvent(TABLE, schema)));
        } catch (Exception | AssertionError refused) {
            return List.of();
        }
        Schema result = ((CreateTableEvent) emitted.poll()).getSchema();
        List<String> values = new ArrayList<>();
        for (Event row : rows) {
            try {
                operator.processElement(new StreamRecord<>(row));
                var change = (DataChangeEvent) emitted.poll();
                values.add(show(isFilter ? (Object) (change != null) : JavaObjectConverter.convertToJava(
                        SchemaUtils.createFieldGetters(result).get(0).getFieldOrNull(change.after()),
                        result.getColumnDataTypes().get(0))));
            } catch (Exception | AssertionError | VerifyError failure) {
                if (failure.getCause() instanceof org.apache.flink.util.FlinkRuntimeException) {
                    return List.of(); // It does not compile.
                }
                values.add("\\E");
            }
        }
        return Collections.frequency(values, "\\E") == ROWS ? List.of() : values;
    }

    public static void main(String[] args) throws Exception {
        Locale.setDefault(Locale.US);
        var out = new java.io.PrintStream(System.out, true, "UTF-8");
        var builder = Schema.newBuilder();
        Object[][] cells = new Object[ROWS][COLUMNS.size()];
        for (Column column : COLUMNS) {
            builder.physicalColumn(column.name, column.type);
            out.print("column\t" + column.name + " " + column.type.copy(true).asSummaryString());
            for (int row = 0; row < ROWS; row++) {
                Object value = valueOf(column, row);
                cells[row][COLUMNS.indexOf(column)] = BinaryInternalObjectConverter.convertToInternal(value, column.type);
                out.print("\t" + show(value));
            }
            out.println();
        }
        Schema schema = builder.build();
        var packer = new BinaryRecordDataGenerator(schema.getColumnDataTypes().toArray(new DataType[0]));
        List<Event> rows = new ArrayList<>();
        for (Object[] row : cells) {
            rows.add(DataChangeEvent.insertEvent(TABLE, packer.generate(row)));
        }
        Random random = new Random(Long.parseLong(args[0]));
        for (Set<String> seen = new HashSet<>(); seen.size() < Integer.parseInt(args[1]); ) {
            boolean isFilter = random.nextInt(5) < 2;
            String text = generate(random, isFilter ? "B" : "BINNSST".split("")[random.nextInt(7)], 2);
            String line = (isFilter ? "filter\t" : "projection\t") + text;
            if (seen.add(line)) {
                out.println(run(isFilter, text, schema, rows).stream().reduce(line, (a, b) -> a + "\t" + b));
            }
        }
    }
}
