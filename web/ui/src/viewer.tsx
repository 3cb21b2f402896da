// Shows a long text by lines, with search and levels. Only the lines around the reader's place are in the page.
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { counted, cut } from "./format";
import { finder, useRemembered } from "./parts";

export interface Line {
  id: number; // grows from line to line
  label: string; // in the margin
  from?: string; // who wrote it
  text: string;
  level: number; // in levels; -1: it has none
}

const levels = ["DEBUG", "INFO", "WARN", "ERROR"];
// A level counts only where slog's text, JSON and default formats have it, not within a message.
const leveled = /^(?:(?:time=\S+ )?level=|\{(?:"time":"[^"]*",)?"level":"|[\d/]{10} [\d:.]+ )(DEBUG|INFO|WARN|ERROR)\b/;

export const lineOf = (id: number, label: string, text: string, from?: string): Line => ({
  id, label, from, text, level: levels.indexOf(/^(panic|fatal error): /.test(text) ? "ERROR" : (leveled.exec(text)?.[1] ?? "")),
});

const reach = 200; // lines that are drawn on each side of the place
const longest = 10_000; // characters of a line that are drawn

// A Place keeps a line at a distance from the top of the box. Without one, the box follows the end.
interface Place {
  id: number;
  y: number;
}

const start: Place = { id: 0, y: 16 };

// indexOf is the position of the first line from an ID on.
function indexOf(lines: Line[], id: number): number {
  const i = lines.findIndex((l) => l.id >= id);
  return i < 0 ? lines.length : i;
}

// Viewer follows the end of a log until the reader scrolls, selects or searches. Other text begins at its top.
export function Viewer({ lines, log, children }: { lines?: Line[]; log?: boolean; children: ComponentChildren }) {
  const page = location.hash.replace(/\/logs\/.*/, "/logs"); // The files of a daemon share their filters.
  const [wanted, want] = useRemembered("search " + page, "");
  const [only, narrow] = useRemembered("only " + page, false);
  const [least, choose] = useRemembered("level " + page, -1);
  const [place, go] = useState(log ? undefined : start);
  const [current, point] = useState<number>(); // the ID of the match at which the reader is
  const box = useRef<HTMLPreElement>(null);
  const placed = useRef(0); // where the page itself has scrolled to
  const passing = useMemo(() => (lines ?? []).filter((l) => l.level >= least), [lines, least]);
  const matching = (pattern?: RegExp) => (pattern ? passing.filter((l) => pattern.test(l.text) || pattern.test(l.from ?? "")) : []);
  const pattern = finder(wanted);
  const matches = useMemo(() => matching(pattern), [passing, wanted]);
  const counts = useMemo(() => levels.map((_, i) => (lines ?? []).reduce((n, l) => n + Number(l.level >= i), 0)), [lines]);
  const shown = only && wanted ? matches : passing;
  const middle = place ? indexOf(shown, place.id) : shown.length;
  const [first, end] = [Math.max(middle - reach, 0), Math.min(middle + reach, shown.length)];
  const [width, resize] = useState(0); // lines wrap anew when it changes
  useLayoutEffect(() => {
    const watch = new ResizeObserver(([e]) => resize(e!.contentRect.width));
    watch.observe(box.current!);
    return () => watch.disconnect();
  }, []);
  const rows = () => [...box.current!.children] as HTMLElement[];
  useLayoutEffect(() => void (lines || (go(log ? undefined : start), point(undefined))), [!lines]); // another text comes
  useLayoutEffect(() => {
    const row = place && rows()[middle - first];
    box.current!.scrollTop = row ? row.offsetTop - place.y : box.current!.scrollHeight;
    placed.current = box.current!.scrollTop;
  }, [place, place ? shown[first]?.id : shown, !place && width, least, only && wanted]);
  const stay = () => {
    const top = box.current!.scrollTop;
    const i = rows().findIndex((row) => row.offsetTop + row.offsetHeight > top);
    if (i >= 0) {
      go({ id: shown[first + i]!.id, y: rows()[i]!.offsetTop - top });
    }
  };
  useLayoutEffect(() => {
    const selected = () => {
      const selection = getSelection();
      if (!place && selection && !selection.isCollapsed && box.current!.contains(selection.anchorNode)) {
        stay();
      }
    };
    document.addEventListener("selectionchange", selected);
    return () => document.removeEventListener("selectionchange", selected);
  });
  const scrolled = ({ currentTarget: p }: { currentTarget: HTMLElement }) => {
    if (Math.abs(p.scrollTop - placed.current) < 1) {
      return;
    }
    placed.current = -1;
    const below = p.scrollHeight - p.scrollTop - p.clientHeight;
    if (log && below < 8 && end === shown.length) {
      go(undefined);
    } else if (!place || (p.scrollTop < 500 && first > 0) || (below < 500 && end < shown.length)) {
      stay();
    }
  };
  const follow = () => (getSelection()?.removeAllRanges(), go(undefined));
  const visit = (l?: Line) => (point(l?.id), l && go({ id: l.id, y: box.current!.clientHeight / 3 }));
  const at = matches.findIndex((l) => l.id === current);
  const step = (by: number) => visit(matches.at(at < 0 ? Math.min(by, 0) : (at + by) % matches.length));
  const search = (text: string) => (want(text), only ? point(undefined) : visit(matching(finder(text)).at(log ? -1 : 0)));
  const ends = (e: KeyboardEvent) => (e.key === "Home" || e.key === "End") && (e.preventDefault(), go(e.key === "Home" ? { ...start } : log ? undefined : { id: Infinity, y: 0 }));
  const marked = (text: string) => (pattern ? text.split(pattern).map((part, i) => (i % 2 ? <mark>{part}</mark> : part)) : text);
  return (
    <>
      <div class="row tools">
        {children}
        {log && (
          <select aria-label="Level" value={least} onChange={(e) => choose(Number(e.currentTarget.value))}>
            <option value={-1}>All lines</option>
            {[1, 2, 3].map((i) => <option key={i} value={i}>{levels[i]}{i < 3 && " and above"} ({counts[i]})</option>)}
          </select>
        )}
        <span class="row">
          <input type="search" aria-label="Search" placeholder="Search" value={wanted} onInput={(e) => search(e.currentTarget.value)} onKeyDown={(e) => e.key === "Enter" && step(e.shiftKey ? -1 : 1)} />
          <button aria-label="Previous match" title="Previous match (Shift+Enter)" disabled={matches.length === 0} onClick={() => step(-1)}>↑</button>
          <button aria-label="Next match" title="Next match (Enter)" disabled={matches.length === 0} onClick={() => step(1)}>↓</button>
        </span>
        <label class="consent"><input type="checkbox" checked={only} onChange={(e) => narrow(e.currentTarget.checked)} />Only matches</label>
        <span class="soft found" aria-live="polite">{wanted && `${at < 0 ? "" : `${at + 1} of `}${counted(matches.length, "matching line")}`}</span>
        <span class="row">
          <button onClick={() => go({ ...start })}>Top</button>
          {log && <button aria-disabled={!place} onClick={follow}>{place ? "Follow" : "Following"}</button>}
        </span>
      </div>
      <pre class="lines" tabIndex={0} ref={box} onScroll={scrolled} onKeyDown={ends} style={{ "--margin": (shown[end - 1]?.label.length ?? 0) + 2 + "ch" }}>
        {lines && shown.length === 0 && (lines.length ? "No line passes the filter." : "No output.")}
        {shown.slice(first, end).map((l) => (
          <div key={l.id} data-line={l.label} class={levels[l.level]} aria-current={l.id === current || undefined}>
            {l.from && <span class="soft">{marked(l.from)} | </span>}
            {marked(l.text.length > longest ? cut(l.text.slice(0, longest + 2), longest) : l.text)}
          </div>
        ))}
      </pre>
    </>
  );
}
