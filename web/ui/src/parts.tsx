// The small parts that pages are made of.
import type { ComponentChildren } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import uPlot from "uplot";
import "uplot/dist/uPlot.min.css";
import type { Counts, IO } from "./api";
import { bytes, percent, time } from "./format";
import { keep, recall } from "./kept";
import { useSteady } from "./steady";

export const State = ({ of, pill }: { of: string; pill?: boolean }) => <span class={`state ${of} ${pill ? "pill" : ""}`}>{of}</span>;

export const Health = ({ of }: { of: string }) => <span class={"state pill health-" + of}>{of}</span>;

// copy also works on a page without HTTPS, where browsers offer no clipboard.
async function copy(text: string) {
  const put = (e: ClipboardEvent) => (e.clipboardData?.setData("text/plain", text), e.preventDefault());
  document.addEventListener("copy", put);
  const done = document.execCommand("copy");
  document.removeEventListener("copy", put);
  return done || navigator.clipboard.writeText(text);
}

// Copy shows the beginning of an ID, or the whole of another text. A click copies all of it.
export function Copy({ text, length }: { text: string; length?: number }) {
  const [copied, set] = useState(false);
  const click = () => void copy(text).then(() => (set(true), window.setTimeout(() => set(false), 1500)));
  const shown = text.slice(0, length);
  const label = `${copied ? "Copied" : "Copy"} ${shown}`;
  return (
    <button class="copy" title={"Copy " + text} aria-label={label} aria-live="polite" onClick={click}>
      <code>{shown}</code>
      <svg viewBox="0 0 16 16" aria-hidden="true"><path d={copied ? "M2 9l4 4 8-9" : "M6 6h8v8H6zM10 4V2H2v8h2"} /></svg>
    </button>
  );
}

export const ID = ({ of }: { of: string }) => <Copy text={of} length={8} />;

// save downloads what the page already has.
export function save(name: string, content: BlobPart) {
  const link = Object.assign(document.createElement("a"), { href: URL.createObjectURL(new Blob([content])), download: name });
  link.click();
  window.setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
}

// finder matches a text as it is, in either case. A split by it keeps the matches.
export const finder = (text: string) => (text ? new RegExp(`(${text.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&")})`, "i") : undefined);

// Meter shows how much of a limit is used.
export const Meter = ({ name, used, limit, format }: { name?: string; used?: number; limit: number; format: (n: number) => string }) => (
  <span class="meter">
    <span>{name && <span class="soft">{name} </span>}{used === undefined ? "–" : format(used)} of {format(limit)}</span>
    <span class="bar" aria-hidden="true"><i class="fill-used" style={{ width: Math.min((used ?? 0) / limit, 1) * 100 + "%" }} /></span>
  </span>
);

// useFirst returns the first of many things, and the button that shows more.
export function useFirst<T>(all: T[], first: number) {
  const [most, show] = useState(first);
  const more = all.length > most && (
    <p class="row soft"><button onClick={() => show(4 * most)}>Show more</button> {most} of {all.length}</p>
  );
  return [all.slice(0, most), more] as const;
}

// Unbroken shows a text that may wrap anywhere but within a date or a time.
export const Unbroken = ({ text }: { text: string }) => (
  <>{text.split(/(\d{4}-\d\d-\d\d(?:[ T]\d\d:\d\d(?::\d\d(?:\.\d+)?)?Z?)?|\d\d:\d\d:\d\d(?:\.\d+)?)/).map((part, i) => (i % 2 ? <span key={i} class="unbroken">{part}</span> : part))}</>
);

// Drawer shows details beside the page. Each tab has an address below at; Escape closes the drawer.
export function Drawer(p: { title: string; close: string; at?: string; tabs?: readonly (readonly [string, string])[]; pane?: string; children: ComponentChildren }) {
  const self = useRef<HTMLElement>(null);
  useEffect(() => {
    self.current?.focus({ preventScroll: true });
    if (getComputedStyle(self.current!).position !== "fixed") { // in a narrow window it comes below the page's graph
      self.current!.scrollIntoView();
    }
  }, [p.pane]);
  return (
    <section class="drawer" aria-label="Details" tabIndex={-1} ref={self} onKeyDown={(e) => e.key === "Escape" && !e.defaultPrevented && (location.hash = p.close)}>
      <div class="title">
        <h2 title={p.title}>{p.title}</h2>
        <a class="button" href={p.close}>Close</a>
      </div>
      {p.tabs && (
        <nav class="tabs" aria-label="Details">
          {p.tabs.map(([key, name]) => (
            <a key={key} href={`${p.at}${key && "/" + key}`} aria-current={p.pane === key ? "page" : undefined}>{name}</a>
          ))}
        </nav>
      )}
      <div class="pane" tabIndex={0}>{p.children}</div>
    </section>
  );
}

const flatten = (value: unknown, key: string): [string, string][] => {
  if (value !== null && typeof value === "object" && !Array.isArray(value)) {
    return Object.entries(value).flatMap(([name, inner]) => flatten(inner, key ? `${key}.${name}` : name));
  }
  return value === undefined || value === null ? [] : [[key, Array.isArray(value) ? value.join(", ") : Math.abs(Number(value)) === 2 ** 63 ? "none" : String(value)]];
};

// Settings shows a JSON object as a table; nested keys are joined by dots. notes go below the values of keys.
export function Settings({ of, notes }: { of: unknown; notes?: Map<string, string[]> }) {
  const [wanted, want] = useState("");
  const all = flatten(of, "");
  return (
    <>
      {(all.length > 12 || wanted) && (
        <p>
          <input
            type="search" aria-label="Filter the settings" placeholder="Filter"
            value={wanted} onInput={(e) => want(e.currentTarget.value)}
          />
        </p>
      )}
      <table class="settings">
        <thead>
          <tr><th>Key</th><th>Value</th></tr>
        </thead>
        <tbody>
          {all.filter((pair) => pair.join(" ").toLowerCase().includes(wanted.toLowerCase())).map(([key, value]) => (
            <tr key={key}>
              <td class="wrap">{key}</td>
              <td class="wrap">
                <code>{value}</code>
                {notes?.get(key)?.map((note) => <div key={note} class="soft">{note}</div>)}
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </>
  );
}

// Tile is a figure with its name. One that is wide is left out of a narrow window.
export const Tile = ({ name, wide, children }: { name: string; wide?: boolean; children: ComponentChildren }) => (
  <div class={wide ? "tile wide" : "tile"}>
    <span class="soft">{name}</span>
    <b>{children}</b>
  </div>
);

export const Problem = ({ of }: { of?: Error }) =>
  of ? (
    <div class="notice bad" role="alert">
      {of.message}
    </div>
  ) : null;

// Tasks counts subtasks by state, those that there are.
export const Tasks = ({ of }: { of: Counts }) => (
  <>
    {Object.entries(of)
      .filter(([name, n]) => n > 0 && name !== "total")
      .map(([name, n]) => (
        <span key={name} class={"tasks state " + name.toUpperCase()}>{n} {name.toLowerCase()}</span>
      ))}
  </>
);

export interface Load {
  busy: number; // shares of the time, 0 to 1
  back: number;
  records: number; // per second
  received: number;
}

// lived is for how long a task had run when its counters were read: they have a clock of their own, whenever they are told.
const lived = (io: IO) => io["accumulated-busy-time"] + io["accumulated-idle-time"] + io["accumulated-backpressured-time"];

const stale = 30_000; // milliseconds without news after which a load is no longer true

interface Reading {
  at: number;
  io: IO;
  load?: Load;
}

// useLoads returns the load of each subtask between its last two readings that are a second apart or more.
export function useLoads(at: number, readings: { name: string; io: IO }[]): Map<string, Load> {
  const kept = useRef(new Map<string, Reading>());
  kept.current = new Map(
    readings.map(({ name, io }): [string, Reading] => {
      const before = kept.current.get(name);
      const millis = before ? lived(io) - lived(before.io) : 0;
      if (before && millis >= 0 && millis < 1000) {
        return [name, at - before.at > stale ? { ...before, load: undefined } : before];
      }
      if (!before || millis < 0) {
        return [name, { at, io }]; // seen for the first time, or told by another JobManager, which knows less
      }
      const share = (key: keyof IO) => (io[key] - before.io[key]) / millis;
      const load = { busy: share("accumulated-busy-time"), back: share("accumulated-backpressured-time"), records: 1000 * share("write-records"), received: 1000 * share("read-records") };
      return [name, { at, io, load }];
    }),
  );
  return new Map([...kept.current].flatMap(([name, { load }]): [string, Load][] => (load ? [[name, load]] : [])));
}

export const LoadBar = ({ of }: { of?: { busy: number; back: number } }) =>
  of ? (
    <span class="bar" role="img" aria-label={`busy ${percent(of.busy)}, backpressured ${percent(of.back)}`} title={`busy ${percent(of.busy)}, backpressured ${percent(of.back)}`}>
      <i class="fill-busy" style={{ width: of.busy * 100 + "%" }} />
      <i class="fill-back" style={{ width: Math.min(of.back, 1 - of.busy) * 100 + "%" }} />
    </span>
  ) : (
    <span class="soft">–</span>
  );

// heat is the color of a load: the more of it, the nearer to that of being busy or backpressured, by at most a percentage.
export const heat = ({ busy, backpressured }: { busy: number; backpressured: number }, most: number, ground = "--card") =>
  `color-mix(in srgb, var(${busy >= backpressured ? "--busy" : "--back"}) ${Math.round(most * Math.min(Math.max(busy, backpressured), 1))}%, var(${ground}))`;

export const LoadLegend = ({ note }: { note?: string }) => (
  <p class="legend">
    <span><i class="fill-busy" />Busy</span>
    <span><i class="fill-back" />Backpressured</span>
    <span><i class="fill-idle" />Idle</span>
    {note && <span>{note}</span>}
  </p>
);

// useRemembered is a state that lasts as long as the browser's tab, through reloads and visits to other pages.
export function useRemembered<T>(key: string, initial: T): [T, (value: T) => void] {
  const [, redraw] = useState<T>();
  const kept = recall(key);
  const set = (value: T) => (keep(key, JSON.stringify(value)), redraw(value));
  return [kept === null ? initial : (JSON.parse(kept) as T), set];
}

// useSort sorts the rows of a table by the column that is chosen; head makes the heads of those that can be.
// largestFirst names the column to begin with. table tells tables with the same columns apart. id and basis are
// those of useSteady; by default a row is known by its first column.
export function useSort<T>(
  rows: T[], by: Record<string, (row: T) => string | number>,
  { largestFirst = "", table = "", id = Object.values(by)[0]!, basis = [] as unknown[] } = {},
) {
  const initial = { name: largestFirst, down: largestFirst !== "" };
  const [chosen, choose] = useRemembered(`sort ${table} ${Object.keys(by).join()}`, initial);
  const value = by[chosen.name];
  const order = (a: string | number, b: string | number) => (a < b ? -1 : a > b ? 1 : 0) * (chosen.down ? -1 : 1);
  const head = (name: string, kind?: string) => (
    <th class={kind} aria-sort={name !== chosen.name ? undefined : chosen.down ? "descending" : "ascending"}>
      <button class="sort" onClick={() => choose({ name, down: name === chosen.name && !chosen.down })}>
        {name}
      </button>
    </th>
  );
  const sorted = value ? [...rows].sort((a, b) => order(value(a), value(b))) : rows;
  return { sorted: useSteady(sorted, id, [chosen.name, chosen.down, ...basis]), head };
}

export const SubtaskChoice = ({ among, value, pick }: { among: number; value: string; pick: (index: string) => void }) => among < 2 && !value ? null : (
  <label>
    Subtask
    <select value={value} onChange={(e) => pick(e.currentTarget.value)}>
      <option value="">all</option>
      {Array.from({ length: among }, (_, i) => <option key={i} value={i}>{i}</option>)}
    </select>
  </label>
);

type Condense = (values: (number | undefined)[], format: (n: number) => string) => string;

const median = (sorted: number[]) => (sorted[(sorted.length - 1) >> 1]! + sorted[sorted.length >> 1]!) / 2;
const aggregates = { Minimum: (sorted: number[]) => sorted[0]!, Median: median, Maximum: (sorted: number[]) => sorted.at(-1)! };

// Aggregates is the foot of a table of subtasks. cells makes a row, where pick leaves out values that are missing or negative.
export const Aggregates = ({ span, cells }: { span: number; cells: (pick: Condense) => ComponentChildren[] }) => (
  <tfoot>
    {Object.entries(aggregates).map(([name, of]) => (
      <tr key={name}>
        <th scope="row" colSpan={span}>{name}</th>
        {cells((values, format) => {
          const sorted = values.filter((v): v is number => v !== undefined && v >= 0).sort((a, b) => a - b);
          return sorted.length ? format(of(sorted)) : "–";
        }).map((cell, i) => <td class="n" key={i}>{cell}</td>)}
      </tr>
    ))}
  </tfoot>
);

// useSeen tells whether an element has come into view: what nobody has scrolled to need not be asked for.
export function useSeen(at: { current: Element | null }): boolean {
  const [seen, set] = useState(false);
  useEffect(() => {
    const watch = new IntersectionObserver((entries) => {
      if (entries.some((e) => e.isIntersecting)) {
        set(true);
        watch.disconnect();
      }
    });
    watch.observe(at.current!);
    return () => watch.disconnect();
  }, []);
  return seen;
}

const palette = ["--accent", "--edge", "--text"]; // none of them stands for health or load

// useScheme is "light" or "dark", as the page is now.
function useScheme(): string | undefined {
  const read = () => document.documentElement.dataset.theme;
  const [scheme, set] = useState(read);
  useEffect(() => {
    const watch = new MutationObserver(() => set(read()));
    watch.observe(document.documentElement, { attributeFilter: ["data-theme"] });
    return () => watch.disconnect();
  }, []);
  return scheme;
}

// clock is seconds as the time of day, or with the date if a chart spans days.
const clock = (p: uPlot, at: number[]) => at.map((s) => ((p.scales.x!.max ?? 0) - (p.scales.x!.min ?? 0) > 86400 ? time(s * 1000).slice(5, 16) : time(s * 1000).slice(11)));

const binary = Array.from({ length: 50 }, (_, i) => 2 ** i); // steps that are round in KiB and MiB

// Chart draws lines over time. Its caption has the values at the pointer, or the last ones, and is also the key of the colors.
export function Chart({ title, names, colors = palette, data, format }: { title: string; names: string[]; colors?: string[]; data: (number | null)[][]; format: (n: number) => string }) {
  const at = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot>(null);
  const scheme = useScheme();
  const [pointed, point] = useState<number | null>();
  useEffect(() => {
    const style = getComputedStyle(document.documentElement);
    const axis = { stroke: style.getPropertyValue("--soft"), grid: { stroke: style.getPropertyValue("--line"), width: 1 }, ticks: { show: false }, font: "11px system-ui, sans-serif" };
    const p = new uPlot(
      {
        width: at.current!.clientWidth,
        height: 150,
        cursor: { y: false, drag: { x: false } },
        legend: { show: false },
        hooks: { setCursor: [(p: uPlot) => point(p.cursor.idx)] },
        scales: {
          x: {
            range: (p: uPlot, from: number, to: number): [number, number] => {
              const last = p.data[0].length === 1 ? p.data[0][0]! : to; // around one point there is a day
              return p.data[0].length === 1 || to - from < 30 ? [last - 30, last] : [from, to];
            },
          },
          y: { range: (_: uPlot, least: number, most: number): [number, number] => (format === percent ? [0, 1] : least < 0 || least > 1e11 ? [least - 1, most + 1] : [0, 1.1 * most || 1]) },
        },
        series: [{}, ...names.map((label, i) => {
          const stroke = style.getPropertyValue(colors[i % colors.length]!).trim();
          return { label, stroke, fill: names.length === 1 ? stroke + "1a" : undefined, width: 1.5, points: { show: (p: uPlot) => p.data[0].length < 12 } };
        })],
        axes: [{ ...axis, size: 30, space: 80, incrs: [1, 5, 10, 30, 60, 120, 300, 600, 1800, 3600, 21600, 86400], values: clock }, { ...axis, size: 64, incrs: format === bytes ? binary : undefined, values: (_: uPlot, v: number[]) => v.map(format) }],
      },
      data as uPlot.AlignedData,
      at.current!,
    );
    plot.current = p;
    const resize = new ResizeObserver(() => p.setSize({ width: at.current?.clientWidth ?? 300, height: 150 }));
    resize.observe(at.current!);
    return () => {
      resize.disconnect();
      p.destroy();
    };
  }, [names.join(), scheme]);
  useEffect(() => plot.current?.setData(data as uPlot.AlignedData), [data]);
  return (
    <figure class="card">
      <figcaption>
        <b>{title}</b>
        {names.map((name, i) => {
          const last = data[i + 1]?.at(pointed ?? -1);
          return (
            <span class="key" key={name}>
              <i style={{ background: `var(${colors[i % colors.length]!})` }} />
              {name} {last === undefined || last === null ? "" : format(last)}
            </span>
          );
        })}
      </figcaption>
      <div ref={at} />
    </figure>
  );
}

// useHistory gathers a value over time, the last n readings. Once there was a value, a reading without one is a gap.
export function useHistory(at: number, values: (number | null)[] | undefined, n = 240): (number | null)[][] {
  const kept = useRef<(number | null)[][]>([]);
  const last = useRef(0);
  if ((values || kept.current.length) && at !== last.current && at > 0) {
    last.current = at;
    const row = [at / 1000, ...(values ?? kept.current.slice(1).map(() => null))];
    kept.current = row.map((v, i) => [...(kept.current[i] ?? []), v].slice(-n));
  }
  return kept.current.length ? kept.current : [[], ...(values ?? [0]).map(() => [])];
}
