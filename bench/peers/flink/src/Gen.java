package bench;

/** The deterministic numbers and Nexmark events that bench/oracle defines. One instance per source subtask. */
public final class Gen {
    public static final long T0 = 1_700_000_000_000L;
    static final String[] CITY = {"Phoenix", "Los Angeles", "San Francisco", "Boise", "Portland", "Bend", "Redmond",
        "Seattle", "Kent", "Cheyenne"};
    static final String[] STATE = {"AZ", "CA", "ID", "OR", "WA", "WY"};
    static final String[] CHANNEL = {"Google", "Facebook", "Baidu", "Apple"};
    static final String X32 = "x".repeat(32), X100 = "x".repeat(100), X200 = "x".repeat(200), D100 = "d".repeat(100);

    public static long mix(long x) {
        x += 0x9E3779B97F4A7C15L;
        x = (x ^ (x >>> 30)) * 0xBF58476D1CE4E5B9L;
        x = (x ^ (x >>> 27)) * 0x94D049BB133111EBL;
        return x ^ (x >>> 31);
    }

    public static long h(long n, int f) {
        return mix(n * 16 + f);
    }

    /** h(n, f) % m, unsigned. */
    static long mod(long n, int f, long m) {
        return Long.remainderUnsigned(h(n, f), m);
    }

    public static long fnv(String s) {
        long x = 0xcbf29ce484222325L;
        for (int i = 0; i < s.length(); i++) x = (x ^ s.charAt(i)) * 0x100000001b3L; // ASCII only
        return x;
    }

    public static long row(long a, long b) {
        return mix(a) ^ mix(b * 3);
    }

    public static long row(long a, long b, long c) {
        return mix(a) ^ mix(b * 3) ^ mix(c * 5);
    }

    public static long row(long a, long b, long c, long d) {
        return mix(a) ^ mix(b * 3) ^ mix(c * 5) ^ mix(d * 7);
    }

    public static long ts(long n) {
        return T0 + n / 100;
    }

    /** Puts event n into out; the wrapper is reused, the record in it is new. */
    public static Event event(long n, Event out) {
        long e = n / 50;
        int r = (int) (n % 50);
        out.ts = ts(n);
        out.person = null;
        out.auction = null;
        out.bid = null;
        if (r == 0) out.person = person(n, e, out.ts);
        else if (r < 4) out.auction = auction(n, e, r, out.ts);
        else out.bid = bid(n, e, out.ts);
        return out;
    }

    static Event.Person person(long n, long e, long ts) {
        Event.Person p = new Event.Person();
        p.id = 1000 + e;
        p.name = "p" + p.id;
        p.email = p.name + "@x.example";
        String card = Long.toString(mod(n, 1, 10_000_000_000_000_000L));
        p.creditCard = "0000000000000000".substring(card.length()) + card;
        p.city = CITY[(int) mod(n, 2, 10)];
        p.state = STATE[(int) mod(n, 3, 6)];
        p.dateTime = ts;
        p.extra = X100;
        return p;
    }

    static Event.Auction auction(long n, long e, int r, long ts) {
        Event.Auction a = new Event.Auction();
        a.id = 1000 + e * 3 + (r - 1);
        a.itemName = "item" + a.id;
        a.description = D100;
        a.initialBid = 1 + mod(n, 1, 1000);
        a.reserve = a.initialBid + mod(n, 2, 1000);
        a.dateTime = ts;
        a.expires = ts + 1 + mod(n, 3, 20000);
        a.category = 10 + mod(n, 4, 5);
        a.seller = (h(n, 5) & 3) != 0 ? 1000 + e / 100 * 100 : 1000 + e - mod(n, 6, Math.min(e + 1, 1000));
        a.extra = X200;
        return a;
    }

    static Event.Bid bid(long n, long e, long ts) {
        Event.Bid b = new Event.Bid();
        long a = e * 3 + 3;
        b.auction = (h(n, 1) & 1) != 0 ? 1000 + (a - 1) / 100 * 100 : 1000 + a - 1 - mod(n, 2, Math.min(a, 100));
        b.bidder = (h(n, 3) & 3) != 0 ? 1000 + e / 100 * 100 + 1 : 1000 + e - mod(n, 4, Math.min(e + 1, 1000));
        b.price = 100 + mod(n, 5, 10_000_000);
        b.channel = CHANNEL[(int) (h(n, 6) & 3)];
        b.url = "https://www.nexmark.example/item/" + b.auction;
        b.dateTime = ts;
        b.extra = X32;
        return b;
    }

    /** Upper bound: events per second of one thread that only makes events. */
    public static void main(String[] args) {
        long n = Long.parseLong(args[0]);
        for (int round = 0; round < 4; round++) {
            Event out = new Event();
            long sum = 0, t = System.nanoTime();
            for (long i = 0; i < n; i++) {
                event(i, out);
                if (out.bid != null) sum += out.bid.price + out.bid.url.length();
            }
            double s = (System.nanoTime() - t) / 1e9;
            System.out.printf("{\"workload\":\"generator\",\"language\":\"java\",\"events\":%d,\"seconds\":%.3f,"
                + "\"events_per_s\":%.0f,\"round\":%d,\"sum\":%d}%n", n, s, n / s, round, sum);
        }
    }
}
