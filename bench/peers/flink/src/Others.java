package bench;

import bench.Rows.Row3;
import org.apache.flink.api.common.RuntimeExecutionMode;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.functions.OpenContext;
import org.apache.flink.api.common.functions.RichFlatMapFunction;
import org.apache.flink.api.common.state.ValueState;
import org.apache.flink.api.common.state.ValueStateDescriptor;
import org.apache.flink.api.common.typeinfo.PrimitiveArrayTypeInfo;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.api.connector.sink2.Sink;
import org.apache.flink.api.connector.sink2.SinkWriter;
import org.apache.flink.api.connector.sink2.WriterInitContext;
import org.apache.flink.api.java.tuple.Tuple2;
import org.apache.flink.connector.file.src.FileSource;
import org.apache.flink.connector.file.src.reader.TextLineInputFormat;
import org.apache.flink.core.fs.Path;
import org.apache.flink.streaming.api.datastream.DataStream;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.streaming.api.functions.KeyedProcessFunction;
import org.apache.flink.util.Collector;

/** The workloads other than Nexmark. */
final class Others {
    // ---- wordcount

    static void wordcount(StreamExecutionEnvironment env, String file, String out, boolean batch) {
        if (batch) env.setRuntimeMode(RuntimeExecutionMode.BATCH);
        DataStream<String> words = env.fromSource(
                FileSource.forRecordStreamFormat(new TextLineInputFormat(), new Path(file)).build(),
                WatermarkStrategy.noWatermarks(), "lines")
            .flatMap(new Split(out));
        DataStream<Tuple2<String, Long>> counts = batch
            ? words.map(w -> Tuple2.of(w, 1L)).returns(Types.TUPLE(Types.STRING, Types.LONG))
                .keyBy(t -> t.f0, Types.STRING).reduce((a, b) -> Tuple2.of(a.f0, a.f1 + b.f1))
            : words.keyBy(w -> w, Types.STRING).process(new CountAtEnd(), Types.TUPLE(Types.STRING, Types.LONG));
        counts.sinkTo(new CheckSink<>(out, t -> Gen.row(Gen.fnv(t.f0), t.f1), null));
    }

    static final class Split extends RichFlatMapFunction<String, String> {
        private final String out;
        private transient boolean started;

        Split(String out) {
            this.out = out;
        }

        @Override
        public void flatMap(String line, Collector<String> words) {
            if (!started) {
                started = true;
                Files.write(out, "source-" + getRuntimeContext().getTaskInfo().getIndexOfThisSubtask(),
                    Long.toString(System.currentTimeMillis()));
            }
            int from = 0;
            for (int to = line.indexOf(' '); to >= 0; to = line.indexOf(' ', from)) {
                words.collect(line.substring(from, to));
                from = to + 1;
            }
            words.collect(line.substring(from));
        }
    }

    static final class CountAtEnd extends KeyedProcessFunction<String, String, Tuple2<String, Long>> {
        private transient ValueState<long[]> count;

        @Override
        public void open(OpenContext c) {
            count = getRuntimeContext().getState(new ValueStateDescriptor<>("count", PrimitiveArrayTypeInfo.LONG_PRIMITIVE_ARRAY_TYPE_INFO));
        }

        @Override
        public void processElement(String word, Context c, Collector<Tuple2<String, Long>> out) throws Exception {
            long[] n = count.value();
            if (n == null) {
                c.timerService().registerEventTimeTimer(Long.MAX_VALUE);
                count.update(new long[] {1});
            } else {
                n[0]++;
                count.update(n);
            }
        }

        @Override
        public void onTimer(long time, OnTimerContext c, Collector<Tuple2<String, Long>> out) throws Exception {
            out.collect(Tuple2.of(c.getCurrentKey(), count.value()[0]));
        }
    }

    // ---- latency

    /** Source and counter+sink in slot sharing groups of their own, so on different TaskManagers if these have one slot. */
    static void latency(StreamExecutionEnvironment env, long rate, long seconds, long warmup, String out) {
        env.setParallelism(1);
        env.fromSource(new GenSource<>((n, due) -> new Row3(n, due, 0), rate * (seconds + warmup), 1, rate, 0, out),
                WatermarkStrategy.noWatermarks(), "stamped", Rows.row3())
            .slotSharingGroup("source")
            .keyBy(r -> r.a % 1000, Types.LONG).process(new RunningCount(), Rows.row3()).slotSharingGroup("sink")
            .sinkTo(new LatencySink(rate * warmup, out)).slotSharingGroup("sink");
    }

    static final class RunningCount extends KeyedProcessFunction<Long, Row3, Row3> {
        private transient ValueState<Long> count;

        @Override
        public void open(OpenContext c) {
            count = getRuntimeContext().getState(new ValueStateDescriptor<>("count", Types.LONG));
        }

        @Override
        public void processElement(Row3 r, Context c, Collector<Row3> out) throws Exception {
            Long old = count.value();
            r.c = old == null ? 1 : old + 1;
            count.update(r.c);
            out.collect(r);
        }
    }

    /** Writes "count p50 p99 p99.9 max" (microseconds) to latency; a histogram with buckets of 1/64 of their value. */
    static final class LatencySink implements Sink<Row3> {
        private final long skip;
        private final String out;

        LatencySink(long skip, String out) {
            this.skip = skip;
            this.out = out;
        }

        @Override
        public SinkWriter<Row3> createWriter(WriterInitContext context) {
            return new Writer();
        }

        private final class Writer implements SinkWriter<Row3> {
            private final long[] buckets = new long[64 * 64];
            private long count, checksum, measured, max;

            @Override
            public void write(Row3 r, Context context) {
                count++;
                checksum += Gen.row(r.a % 1000, r.c);
                if (r.a < skip) return;
                long v = Math.max(64, System.nanoTime() - r.b);
                int e = 63 - Long.numberOfLeadingZeros(v);
                buckets[e * 64 + (int) (v >>> (e - 6) & 63)]++;
                measured++;
                max = Math.max(max, v);
            }

            private double micros(double q) {
                long want = (long) Math.ceil(q * measured), seen = 0;
                for (int i = 0; i < buckets.length; i++) {
                    seen += buckets[i];
                    if (seen >= want) return Math.min(max, (65L + i % 64) << (i / 64 - 6)) / 1e3;
                }
                return max / 1e3;
            }

            @Override
            public void flush(boolean endOfInput) {
                if (!endOfInput) return;
                Files.write(out, "latency", String.format("{\"p50_us\":%.0f,\"p99_us\":%.0f,\"p99_9_us\":%.0f,\"max_us\":%.0f}",
                    micros(0.5), micros(0.99), micros(0.999), max / 1e3));
                Files.write(out, "sink-0", count + " " + checksum + " " + System.currentTimeMillis());
            }

            @Override
            public void close() {}
        }
    }

    // ---- state

    static void state(StreamExecutionEnvironment env, long keys, long millis, String out) {
        env.fromSource(new GenSource<>((n, due) -> Long.remainderUnsigned(Gen.h(n, 0), keys), Long.MAX_VALUE / 2,
                    env.getParallelism(), 0, millis, out), WatermarkStrategy.noWatermarks(), "keys", Types.LONG)
            .keyBy(k -> k, Types.LONG).process(new Update(), Types.LONG)
            .sinkTo(new CheckSink<>(out, v -> v, null));
    }

    /** Adds one to the counter in the first 8 bytes of a value of 100 bytes. */
    static final class Update extends KeyedProcessFunction<Long, Long, Long> {
        private transient ValueState<byte[]> value;

        @Override
        public void open(OpenContext c) {
            value = getRuntimeContext().getState(new ValueStateDescriptor<>("value", PrimitiveArrayTypeInfo.BYTE_PRIMITIVE_ARRAY_TYPE_INFO));
        }

        @Override
        public void processElement(Long key, Context c, Collector<Long> out) throws Exception {
            byte[] v = value.value();
            if (v == null) v = new byte[100];
            java.nio.ByteBuffer b = java.nio.ByteBuffer.wrap(v);
            b.putLong(0, b.getLong(0) + 1);
            value.update(v);
            out.collect(b.getLong(0));
        }
    }

    // ---- scale

    /** Five vertices with all-to-all edges between them; each source subtask makes one record per second. */
    static void scale(StreamExecutionEnvironment env, String out) {
        int p = env.getParallelism();
        DataStream<Long> s = env.fromSource(new GenSource<>((n, due) -> n, Long.MAX_VALUE / 2, p, p, 0, out),
            WatermarkStrategy.noWatermarks(), "source", Types.LONG);
        for (int i = 0; i < 3; i++) s = s.rebalance().map(x -> x + 1).returns(Types.LONG);
        s.rebalance().sinkTo(new CheckSink<>(out, x -> x, null));
    }


    private Others() {}
}
