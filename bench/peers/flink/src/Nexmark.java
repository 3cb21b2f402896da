package bench;

import bench.Rows.Row3;
import bench.Rows.Row4;
import java.time.Duration;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.functions.AggregateFunction;
import org.apache.flink.api.common.functions.OpenContext;
import org.apache.flink.api.common.state.ListState;
import org.apache.flink.api.common.state.ListStateDescriptor;
import org.apache.flink.api.common.state.ValueState;
import org.apache.flink.api.common.state.ValueStateDescriptor;
import org.apache.flink.api.common.typeinfo.PrimitiveArrayTypeInfo;
import org.apache.flink.api.common.typeinfo.TypeInformation;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.api.java.tuple.Tuple2;
import org.apache.flink.api.java.tuple.Tuple4;
import org.apache.flink.streaming.api.datastream.DataStream;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.streaming.api.functions.KeyedProcessFunction;
import org.apache.flink.streaming.api.functions.co.KeyedCoProcessFunction;
import org.apache.flink.streaming.api.functions.windowing.ProcessAllWindowFunction;
import org.apache.flink.streaming.api.functions.windowing.ProcessWindowFunction;
import org.apache.flink.streaming.api.windowing.assigners.EventTimeSessionWindows;
import org.apache.flink.streaming.api.windowing.assigners.SlidingEventTimeWindows;
import org.apache.flink.streaming.api.windowing.assigners.TumblingEventTimeWindows;
import org.apache.flink.streaming.api.windowing.windows.TimeWindow;
import org.apache.flink.util.Collector;

/** The Nexmark queries that bench/oracle defines. Before each shuffle a query projects to the columns it reads. */
final class Nexmark {
    private static final TypeInformation<long[]> LONGS = PrimitiveArrayTypeInfo.LONG_PRIMITIVE_ARRAY_TYPE_INFO;
    private static final Duration S2 = Duration.ofSeconds(2), S10 = Duration.ofSeconds(10);
    private final StreamExecutionEnvironment env;
    private final String out;
    private final long n, rate;
    private final boolean trace;

    Nexmark(StreamExecutionEnvironment env, String out, long n, long rate, boolean trace) {
        this.env = env;
        this.out = out;
        this.n = n;
        this.rate = rate;
        this.trace = trace;
    }

    void build(String query) {
        switch (query) {
            case "q0" -> bids().sinkTo(new CheckSink<>(out, b -> Gen.row(b.auction, b.bidder, b.price, b.dateTime), null));
            case "q1" -> bids().map(Nexmark::dollarsToEuros).returns(Event.Bid.class)
                .sinkTo(new CheckSink<>(out, b -> Gen.row(b.auction, b.bidder, b.price, b.dateTime), null));
            case "q2" -> bids().filter(b -> b.auction % 123 == 0)
                .sinkTo(new CheckSink<>(out, b -> Gen.row(b.auction, b.price), null));
            case "q3" -> q3();
            case "q5" -> q5(false);
            case "q5panes" -> q5(true);
            case "q7" -> q7();
            case "q8" -> q8();
            case "q11" -> q11();
            case "q18" -> q18();
            case "q20" -> q20();
            default -> throw new IllegalArgumentException(query);
        }
    }

    private DataStream<Event> events() {
        GenSource.Maker<Event> maker = new EventMaker();
        return env.fromSource(new GenSource<>(maker, n, env.getParallelism(), rate, 0, out),
            WatermarkStrategy.forMonotonousTimestamps(), "events", TypeInformation.of(Event.class));
    }

    static final class EventMaker implements GenSource.Maker<Event> {
        private transient Event event;

        @Override
        public Event make(long n, long due) {
            if (event == null) event = new Event();
            return Gen.event(n, event);
        }
    }

    private DataStream<Event.Bid> bids() {
        return bids(events());
    }

    private static DataStream<Event.Bid> bids(DataStream<Event> events) {
        return events.filter(e -> e.bid != null).map(e -> e.bid).returns(Event.Bid.class);
    }

    private static Event.Bid dollarsToEuros(Event.Bid b) {
        b.price = b.price * 908 / 1000;
        return b;
    }

    private CheckSink<Row3> sink3() {
        return new CheckSink<>(out, Row3::hash, trace ? r -> r.c : null);
    }

    private CheckSink<Row4> sink4() {
        return new CheckSink<>(out, Row4::hash, trace ? r -> r.d : null);
    }

    // ---- q3

    private void q3() {
        DataStream<Event> events = events();
        TypeInformation<Tuple4<Long, String, String, String>> person =
            Types.TUPLE(Types.LONG, Types.STRING, Types.STRING, Types.STRING);
        DataStream<Tuple4<Long, String, String, String>> persons = events
            .filter(e -> e.person != null && (e.person.state.equals("OR") || e.person.state.equals("ID") || e.person.state.equals("CA")))
            .map(e -> Tuple4.of(e.person.id, e.person.name, e.person.city, e.person.state)).returns(person);
        DataStream<Tuple2<Long, Long>> auctions = events
            .filter(e -> e.auction != null && e.auction.category == 10)
            .map(e -> Tuple2.of(e.auction.seller, e.auction.id)).returns(Types.TUPLE(Types.LONG, Types.LONG));
        persons.connect(auctions).keyBy(p -> p.f0, a -> a.f0, Types.LONG).process(new PersonAuction())
            .sinkTo(new CheckSink<>(out, r -> Gen.row(Gen.fnv(r.f1), Gen.fnv(r.f2), Gen.fnv(r.f3), r.f0), null));
    }

    /** Emits (auction, name, city, state). A person comes once, so the auctions kept for it can go when it comes. */
    static final class PersonAuction extends KeyedCoProcessFunction<Long, Tuple4<Long, String, String, String>,
            Tuple2<Long, Long>, Tuple4<Long, String, String, String>> {
        private transient ValueState<Tuple4<Long, String, String, String>> person;
        private transient ListState<Long> waiting;

        @Override
        public void open(OpenContext c) {
            person = getRuntimeContext().getState(new ValueStateDescriptor<>("person",
                Types.TUPLE(Types.LONG, Types.STRING, Types.STRING, Types.STRING)));
            waiting = getRuntimeContext().getListState(new ListStateDescriptor<>("waiting", Types.LONG));
        }

        @Override
        public void processElement1(Tuple4<Long, String, String, String> p, Context c,
                Collector<Tuple4<Long, String, String, String>> out) throws Exception {
            person.update(p);
            for (Long a : waiting.get()) out.collect(Tuple4.of(a, p.f1, p.f2, p.f3));
            waiting.clear();
        }

        @Override
        public void processElement2(Tuple2<Long, Long> a, Context c,
                Collector<Tuple4<Long, String, String, String>> out) throws Exception {
            Tuple4<Long, String, String, String> p = person.value();
            if (p != null) out.collect(Tuple4.of(a.f1, p.f1, p.f2, p.f3));
            else waiting.add(a.f1);
        }
    }

    // ---- q5

    private void q5(boolean panes) {
        DataStream<Long> auctions = bids().map(b -> b.auction).returns(Types.LONG);
        DataStream<Row3> counts;
        if (panes) { // counts of 2 s, then sums of five of them: the sharing of panes that Flink SQL does by itself
            counts = auctions.keyBy(a -> a, Types.LONG).window(TumblingEventTimeWindows.of(S2))
                .aggregate(new Count(), new CountRow(), LONGS, Types.LONG, Rows.row3())
                .keyBy(r -> r.a, Types.LONG).window(SlidingEventTimeWindows.of(S10, S2))
                .aggregate(new Sum(), new CountRow(), LONGS, Types.LONG, Rows.row3());
        } else {
            counts = auctions.keyBy(a -> a, Types.LONG).window(SlidingEventTimeWindows.of(S10, S2))
                .aggregate(new Count(), new CountRow(), LONGS, Types.LONG, Rows.row3());
        }
        counts.keyBy(r -> r.c, Types.LONG).window(TumblingEventTimeWindows.of(S2))
            .aggregate(new Top(true), new HotAuctions(), LONGS, LONGS, Rows.row3())
            .sinkTo(sink3());
    }

    static final class Count implements AggregateFunction<Long, long[], Long> {
        @Override
        public long[] createAccumulator() {
            return new long[1];
        }

        @Override
        public long[] add(Long v, long[] acc) {
            acc[0]++;
            return acc;
        }

        @Override
        public Long getResult(long[] acc) {
            return acc[0];
        }

        @Override
        public long[] merge(long[] a, long[] b) {
            a[0] += b[0];
            return a;
        }
    }

    static final class Sum implements AggregateFunction<Row3, long[], Long> {
        @Override
        public long[] createAccumulator() {
            return new long[1];
        }

        @Override
        public long[] add(Row3 r, long[] acc) {
            acc[0] += r.b;
            return acc;
        }

        @Override
        public Long getResult(long[] acc) {
            return acc[0];
        }

        @Override
        public long[] merge(long[] a, long[] b) {
            a[0] += b[0];
            return a;
        }
    }

    /** (key, count, window end). */
    static final class CountRow extends ProcessWindowFunction<Long, Row3, Long, TimeWindow> {
        @Override
        public void process(Long key, Context c, Iterable<Long> counts, Collector<Row3> out) {
            out.collect(new Row3(key, counts.iterator().next(), c.window().getEnd()));
        }
    }

    /** The rows with the largest value: max, then the two other columns of each. Value is column b (q5) or c (q7). */
    static final class Top implements AggregateFunction<Row3, long[], long[]> {
        private final boolean second;

        Top(boolean second) {
            this.second = second;
        }

        @Override
        public long[] createAccumulator() {
            return new long[] {Long.MIN_VALUE};
        }

        @Override
        public long[] add(Row3 r, long[] acc) {
            long v = second ? r.b : r.c, w = second ? r.c : r.b;
            if (v < acc[0]) return acc;
            if (v > acc[0]) {
                if (acc.length != 3) acc = new long[3];
                acc[0] = v;
                acc[1] = r.a;
                acc[2] = w;
                return acc;
            }
            long[] more = java.util.Arrays.copyOf(acc, acc.length + 2);
            more[acc.length] = r.a;
            more[acc.length + 1] = w;
            return more;
        }

        @Override
        public long[] getResult(long[] acc) {
            return acc;
        }

        @Override
        public long[] merge(long[] a, long[] b) {
            throw new UnsupportedOperationException();
        }
    }

    static final class HotAuctions extends ProcessWindowFunction<long[], Row3, Long, TimeWindow> {
        @Override
        public void process(Long end, Context c, Iterable<long[]> tops, Collector<Row3> out) {
            long[] top = tops.iterator().next();
            for (int i = 1; i < top.length; i += 2) out.collect(new Row3(top[i], top[0], top[i + 1]));
        }
    }

    // ---- q7

    private void q7() {
        bids().map(b -> new Row3(b.auction, b.bidder, b.price)).returns(Rows.row3())
            .keyBy(r -> r.c & 63, Types.LONG).window(TumblingEventTimeWindows.of(S10))
            .aggregate(new Top(false), new HighBids(), LONGS, LONGS, Rows.row3())
            .windowAll(TumblingEventTimeWindows.of(S10))
            .aggregate(new Top(false), new HighestBids(), LONGS, LONGS, Rows.row4())
            .sinkTo(sink4()).setParallelism(1);
    }

    /** Highest of one of 64 groups; the next stage takes the highest of those. */
    static final class HighBids extends ProcessWindowFunction<long[], Row3, Long, TimeWindow> {
        @Override
        public void process(Long group, Context c, Iterable<long[]> tops, Collector<Row3> out) {
            long[] top = tops.iterator().next();
            for (int i = 1; i < top.length; i += 2) out.collect(new Row3(top[i], top[i + 1], top[0]));
        }
    }

    static final class HighestBids extends ProcessAllWindowFunction<long[], Row4, TimeWindow> {
        @Override
        public void process(Context c, Iterable<long[]> tops, Collector<Row4> out) {
            long[] top = tops.iterator().next();
            for (int i = 1; i < top.length; i += 2) out.collect(new Row4(top[i], top[i + 1], top[0], c.window().getEnd()));
        }
    }

    // ---- q8

    private void q8() {
        events().filter(e -> e.bid == null)
            .map(e -> e.person != null ? Tuple2.of(e.person.id, 1L) : Tuple2.of(e.auction.seller, 2L))
            .returns(Types.TUPLE(Types.LONG, Types.LONG))
            .keyBy(t -> t.f0, Types.LONG).window(TumblingEventTimeWindows.of(S10))
            .aggregate(new Sides(), new NewSellers(), LONGS, Types.LONG, Types.TUPLE(Types.LONG, Types.LONG))
            .sinkTo(new CheckSink<>(out, r -> Gen.row(r.f0, r.f1), null));
    }

    /** Which sides of the join a person id was seen on. */
    static final class Sides implements AggregateFunction<Tuple2<Long, Long>, long[], Long> {
        @Override
        public long[] createAccumulator() {
            return new long[1];
        }

        @Override
        public long[] add(Tuple2<Long, Long> t, long[] acc) {
            acc[0] |= t.f1;
            return acc;
        }

        @Override
        public Long getResult(long[] acc) {
            return acc[0];
        }

        @Override
        public long[] merge(long[] a, long[] b) {
            a[0] |= b[0];
            return a;
        }
    }

    static final class NewSellers extends ProcessWindowFunction<Long, Tuple2<Long, Long>, Long, TimeWindow> {
        @Override
        public void process(Long id, Context c, Iterable<Long> sides, Collector<Tuple2<Long, Long>> out) {
            if (sides.iterator().next() == 3) out.collect(Tuple2.of(id, c.window().getStart()));
        }
    }

    // ---- q11

    private void q11() {
        bids().map(b -> b.bidder).returns(Types.LONG)
            .keyBy(b -> b, Types.LONG).window(EventTimeSessionWindows.withGap(S10))
            .aggregate(new Count(), new SessionRow(), LONGS, Types.LONG, Rows.row4())
            .sinkTo(sink4());
    }

    static final class SessionRow extends ProcessWindowFunction<Long, Row4, Long, TimeWindow> {
        @Override
        public void process(Long key, Context c, Iterable<Long> counts, Collector<Row4> out) {
            out.collect(new Row4(key, counts.iterator().next(), c.window().getStart(), c.window().getEnd()));
        }
    }

    // ---- q18

    private void q18() {
        bids().map(b -> new Row4(b.auction, b.bidder, b.price, b.dateTime)).returns(Rows.row4())
            .keyBy(r -> Tuple2.of(r.b, r.a), Types.TUPLE(Types.LONG, Types.LONG)).process(new Last(), Rows.row4())
            .sinkTo(new CheckSink<>(out, Row4::hash, null));
    }

    /** The last bid of each pair, by (dateTime, price), emitted by a timer at the end of event time. */
    static final class Last extends KeyedProcessFunction<Tuple2<Long, Long>, Row4, Row4> {
        private final TypeInformation<Row4> type = Rows.row4();
        private transient ValueState<Row4> last;

        @Override
        public void open(OpenContext c) {
            last = getRuntimeContext().getState(new ValueStateDescriptor<>("last", type));
        }

        @Override
        public void processElement(Row4 bid, Context c, Collector<Row4> out) throws Exception {
            Row4 old = last.value();
            if (old == null) c.timerService().registerEventTimeTimer(Long.MAX_VALUE);
            if (old == null || bid.d > old.d || bid.d == old.d && bid.c > old.c) last.update(bid);
        }

        @Override
        public void onTimer(long time, OnTimerContext c, Collector<Row4> out) throws Exception {
            out.collect(last.value());
            last.clear();
        }
    }

    // ---- q20

    private void q20() {
        DataStream<Event> events = events();
        DataStream<Row3> bids = bids(events).map(b -> new Row3(b.auction, b.bidder, b.price)).returns(Rows.row3());
        DataStream<Tuple2<Long, Long>> auctions = events.filter(e -> e.auction != null)
            .map(e -> Tuple2.of(e.auction.id, e.auction.category)).returns(Types.TUPLE(Types.LONG, Types.LONG));
        bids.connect(auctions).keyBy(b -> b.a, a -> a.f0, Types.LONG).process(new BidAuction(), Rows.row4())
            .sinkTo(new CheckSink<>(out, Row4::hash, null));
    }

    static final class BidAuction extends KeyedCoProcessFunction<Long, Row3, Tuple2<Long, Long>, Row4> {
        private final TypeInformation<Row3> type = Rows.row3();
        private transient ValueState<Long> category;
        private transient ListState<Row3> waiting;

        @Override
        public void open(OpenContext c) {
            category = getRuntimeContext().getState(new ValueStateDescriptor<>("category", Types.LONG));
            waiting = getRuntimeContext().getListState(new ListStateDescriptor<>("waiting", type));
        }

        @Override
        public void processElement1(Row3 bid, Context c, Collector<Row4> out) throws Exception {
            Long known = category.value();
            if (known == null) waiting.add(bid);
            else if (known == 10) out.collect(new Row4(bid.a, bid.b, bid.c, 10));
        }

        @Override
        public void processElement2(Tuple2<Long, Long> auction, Context c, Collector<Row4> out) throws Exception {
            category.update(auction.f1);
            if (auction.f1 == 10) for (Row3 bid : waiting.get()) out.collect(new Row4(bid.a, bid.b, bid.c, 10));
            waiting.clear();
        }
    }
}
