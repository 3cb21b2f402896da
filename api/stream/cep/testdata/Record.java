import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.*;
import org.apache.flink.api.common.state.KeyedStateStore;
import org.apache.flink.api.common.state.MapState;
import org.apache.flink.api.common.typeutils.base.IntSerializer;
import org.apache.flink.cep.nfa.NFA;
import org.apache.flink.cep.nfa.NFAState;
import org.apache.flink.cep.nfa.aftermatch.AfterMatchSkipStrategy;
import org.apache.flink.cep.nfa.compiler.NFACompiler;
import org.apache.flink.cep.nfa.sharedbuffer.SharedBuffer;
import org.apache.flink.cep.nfa.sharedbuffer.SharedBufferAccessor;
import org.apache.flink.cep.pattern.Pattern;
import org.apache.flink.cep.pattern.conditions.IterativeCondition;

/**
 * Records what the NFA of Flink's CEP finds for generated patterns and inputs. script_test.go describes the format.
 *
 * <pre>java -cp "$FLINK_HOME/lib/*" Record.java > flink.txt</pre>
 */
public class Record {
    static final int CASES = 900, SINGLE_STEPS = 150, MOST_RESULTS = 12;
    static final Random RANDOM = new Random(1);
    static final String[] LETTERS = {"a", "b", "c", "a", "b", "c", "ab", "bc", "ac", "abcd"};

    // The events of the current case. The NFA gets their numbers.
    static char[] letters;
    static int[] values, times;

    public static void main(String[] args) throws Exception {
        System.out.println("# Recorded by Record.java from Flink " + NFA.class.getPackage().getImplementationVersion());
        for (int recorded = 0; recorded < CASES + SINGLE_STEPS; ) {
            String pattern = pattern(recorded < CASES ? 2 + RANDOM.nextInt(3) : 1), events = events();
            List<String> results = run(pattern);
            if (results.size() <= MOST_RESULTS && (!results.isEmpty() || chance(10))) {
                System.out.println((pattern + " | " + events + " | " + String.join(" ", results)).trim());
                recorded++;
            }
        }
        System.exit(0); // Each SharedBuffer may have a timer thread.
    }

    static boolean chance(int percent) { return RANDOM.nextInt(100) < percent; }

    static String pick(String... all) { return all[RANDOM.nextInt(all.length)]; }

    static String pattern(int steps) {
        List<String> calls = new ArrayList<>(), positive = new ArrayList<>();
        boolean optional = false, greedy = false, required = false, needsLimit = false;
        for (int i = 0; i < steps; i++) {
            boolean negated = i > 0 && !optional && chance(22);
            String kind = i == 0 ? "begin" : negated ? pick("notNext", "notFollowedBy", "notFollowedBy")
                    : pick("next", "followedBy", "followedBy", "followedByAny");
            calls.add(kind + ":" + (negated ? pick("a", "b", "c", "d", "d") : pick(LETTERS)));
            if (chance(15)) calls.add(pick("rising", "above", "sum"));
            needsLimit = negated && (needsLimit || kind.equals("notFollowedBy"));
            optional = !negated && !greedy && (required || i < steps - 1) && chance(15);
            greedy = false;
            if (negated) continue;
            positive.add(name(i));
            required |= !optional;
            if (steps == 1 || chance(45)) {
                String quantifier = pick("orMore:1", "orMore:1", "orMore:2", "times:2", "range:1:3", "range:2:3");
                String inner = pick("", "", "", "consecutive", "consecutive", "combinations");
                calls.add(quantifier);
                if (!inner.isEmpty()) calls.add(inner);
                if (quantifier.startsWith("orMore") && chance(25)) calls.add("until:" + pick("b", "c", "d"));
                greedy = !inner.equals("combinations") && !quantifier.equals("times:2") && chance(25);
                if (greedy) calls.add("greedy");
                needsLimit = greedy;
            }
            if (optional) calls.add("optional");
        }
        if (needsLimit || chance(50)) calls.add("within:" + (3 + RANDOM.nextInt(8)));
        String step = pick(positive.toArray(new String[0]));
        if (chance(40)) calls.add(pick("skipToNext", "skipPastLast", "skipToFirst:" + step, "skipToLast:" + step));
        return String.join(" ", calls);
    }

    static String events() {
        int n = 6 + RANDOM.nextInt(8);
        letters = new char[n];
        values = new int[n];
        times = new int[n];
        List<String> all = new ArrayList<>();
        for (int i = 0, time = 1; i < n; i++, time += RANDOM.nextInt(3)) {
            letters[i] = "aaabbbccd".charAt(RANDOM.nextInt(9));
            values[i] = RANDOM.nextInt(6);
            times[i] = time;
            all.add("" + letters[i] + values[i] + "@" + time);
        }
        return String.join(" ", all);
    }

    static String name(int step) { return String.valueOf((char) ('A' + step)); }

    static class Condition extends IterativeCondition<Integer> {
        final String kind, argument;

        Condition(String kind, String argument) {
            this.kind = kind;
            this.argument = argument;
        }

        @Override
        public boolean filter(Integer event, Context<Integer> context) throws Exception {
            if (kind.equals("letter")) return argument.indexOf(letters[event]) >= 0;
            List<Integer> earlier = new ArrayList<>();
            context.getEventsForPattern(kind.equals("above") ? "A" : argument).forEach(e -> earlier.add(values[e]));
            return switch (kind) {
                case "rising" -> earlier.isEmpty() || values[event] > earlier.get(earlier.size() - 1);
                case "above" -> earlier.isEmpty() || values[event] >= earlier.get(0);
                default -> earlier.stream().mapToInt(v -> v).sum() + values[event] <= 4;
            };
        }
    }

    static AfterMatchSkipStrategy skip(String text) {
        String step = text.substring(text.length() - 1);
        if (text.contains("skipToNext")) return AfterMatchSkipStrategy.skipToNext();
        if (text.contains("skipPastLast")) return AfterMatchSkipStrategy.skipPastLastEvent();
        if (text.contains("skipToFirst")) return AfterMatchSkipStrategy.skipToFirst(step);
        if (text.contains("skipToLast")) return AfterMatchSkipStrategy.skipToLast(step);
        return AfterMatchSkipStrategy.noSkip();
    }

    static Pattern<Integer, Integer> parse(String text) {
        Pattern<Integer, Integer> p = null;
        int steps = 0;
        for (String call : text.split(" ")) {
            String[] w = call.split(":");
            Pattern<Integer, Integer> before = p;
            p = switch (w[0]) {
                case "begin" -> Pattern.begin(name(steps++), skip(text));
                case "next" -> p.next(name(steps++));
                case "followedBy" -> p.followedBy(name(steps++));
                case "followedByAny" -> p.followedByAny(name(steps++));
                case "notNext" -> p.notNext(name(steps++));
                case "notFollowedBy" -> p.notFollowedBy(name(steps++));
                case "rising", "above", "sum" -> p.where(new Condition(w[0], p.getName()));
                case "orMore" -> p.timesOrMore(Integer.parseInt(w[1]));
                case "times" -> p.times(Integer.parseInt(w[1]));
                case "range" -> p.times(Integer.parseInt(w[1]), Integer.parseInt(w[2]));
                case "consecutive" -> p.consecutive();
                case "combinations" -> p.allowCombinations();
                case "until" -> p.until(new Condition("letter", w[1]));
                case "greedy" -> p.greedy();
                case "optional" -> p.optional();
                case "within" -> p.within(Duration.ofMillis(Integer.parseInt(w[1])));
                default -> p;
            };
            if (p != before) p.where(new Condition("letter", w[1]));
        }
        return p;
    }

    /** Advances time by single milliseconds, so that no result depends on when watermarks come. */
    static List<String> run(String text) throws Exception {
        NFA<Integer> nfa = NFACompiler.compileFactory(parse(text), true).createNFA();
        NFAState state = nfa.createInitialNFAState();
        SharedBuffer<Integer> buffer = new SharedBuffer<>(store(), IntSerializer.INSTANCE);
        List<String> results = new ArrayList<>();
        for (int now = 1, next = 0; now < 50; now++) {
            try (SharedBufferAccessor<Integer> events = buffer.getAccessor()) {
                var due = nfa.advanceTime(events, state, now, skip(text));
                for (var match : due.f0) results.add(format(match, now));
                for (var partial : due.f1) results.add("!" + format(partial.f0, partial.f1));
                for (; next < times.length && times[next] == now; next++) {
                    for (var match : nfa.process(events, state, next, now, skip(text), () -> 0)) {
                        results.add(format(match, now));
                    }
                }
            }
        }
        buffer.releaseCacheStatisticsTimer();
        Collections.sort(results);
        return results;
    }

    static String format(Map<String, List<Integer>> match, long time) {
        StringBuilder text = new StringBuilder();
        new TreeMap<>(match).forEach((step, events) -> events.forEach(e -> text.append(step).append(e)));
        return text + "@" + time;
    }

    /** Returns a store whose map states are plain maps. */
    static KeyedStateStore store() {
        ClassLoader loader = Record.class.getClassLoader();
        return (KeyedStateStore) Proxy.newProxyInstance(loader, new Class<?>[] {KeyedStateStore.class}, (s, get, d) -> {
            Map<Object, Object> map = new HashMap<>();
            return Proxy.newProxyInstance(loader, new Class<?>[] {MapState.class}, (m, method, a) ->
                    switch (method.getName()) {
                        case "get" -> map.get(a[0]);
                        case "put" -> map.put(a[0], a[1]);
                        case "putAll" -> { map.putAll((Map<?, ?>) a[0]); yield null; }
                        case "remove" -> map.remove(a[0]);
                        case "clear" -> { map.clear(); yield null; }
                        case "keys" -> map.keySet();
                        case "isEmpty" -> map.isEmpty();
                        default -> throw new UnsupportedOperationException(method.getName());
                    });
        });
    }
}
