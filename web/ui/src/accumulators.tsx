// The accumulators of a job, a vertex or a subtask.
import { useState } from "preact/hooks";
import { usePoll } from "./api";
import { count } from "./format";
import { Chart, Problem, SubtaskChoice, useFirst, useHistory } from "./parts";
import { isOwn } from "./warnings";

interface Accumulator {
  name: string;
  type: string;
  value: string;
}

type Told = { "user-accumulators": Accumulator[] };

const isNumber = (a: Accumulator) => /^-?[\d.]+(e[+-]?\d+)?$/i.test(a.value);

// Extremes names the subtasks with the least and the largest value of an accumulator.
function Extremes({ name, among }: { name: string; among: Told[] }) {
  const all = among
    .flatMap((s, i) => s["user-accumulators"].filter((a) => a.name === name && isNumber(a)).map((a) => ({ ...a, i })))
    .sort((a, b) => Number(a.value) - Number(b.value));
  const [least, most] = [all[0], all.at(-1)];
  return !least || !most || least === most ? null : (
    <div class="soft">from {least.value} (subtask {least.i}) to {most.value} (subtask {most.i})</div>
  );
}

// Values is a table of accumulators. While their tasks run, those that are numbers get a chart.
function Values({ all, at, running, among }: { all: Accumulator[]; at: number; running: boolean; among?: Told[] }) {
  const [numbers, more] = useFirst(running ? all.filter(isNumber) : [], 4);
  return (
    <>
      <table class="settings">
        <thead>
          <tr><th>Name</th><th>Type</th><th>Value</th></tr>
        </thead>
        <tbody>
          {all.map((a) => (
            <tr key={a.name}>
              <td class="wrap">{a.name}</td><td>{a.type}</td>
              <td class="wrap"><code>{a.value}</code>{among && <Extremes name={a.name} among={among} />}</td>
            </tr>
          ))}
        </tbody>
      </table>
      <div class="charts">{numbers.map((a) => <Course key={a.name} of={a} at={at} />)}</div>
      {more}
    </>
  );
}

const Course = ({ of, at }: { of: Accumulator; at: number }) => (
  <Chart title={of.name} names={["value"]} data={useHistory(at, [Number(of.value)])} format={count} />
);

export function JobAccumulators({ id, running }: { id: string; running: boolean }) {
  const seen = usePoll<{ "user-task-accumulators": Accumulator[] }>(`/jobs/${id}/accumulators`, 3000);
  const all = seen.value?.["user-task-accumulators"].filter(isOwn) ?? [];
  return (
    <>
      <Problem of={seen.error} />
      {seen.value && all.length === 0
        ? <p class="empty">The program has no accumulators.</p>
        : <Values all={all} at={seen.at} running={running} />}
    </>
  );
}

// VertexAccumulators are those of one vertex, summed up over its subtasks, or those of one subtask.
export function VertexAccumulators({ at, subtasks, running }: { at: string; subtasks: number; running: boolean }) {
  const [subtask, pick] = useState("");
  const seen = usePoll<Told & { subtasks?: Told[] }>(`${at}${subtask && "/subtasks"}/accumulators`, 3000);
  const each = usePoll<{ subtasks: Told[] }>(subtask || subtasks < 2 ? null : at + "/subtasks/accumulators", 3000);
  const told = subtask ? seen.value?.subtasks?.[Number(subtask)] : seen.value;
  const all = told?.["user-accumulators"].filter(isOwn) ?? [];
  return seen.value && !subtask && all.length === 0 ? <p class="soft">The vertex has no accumulators.</p> : (
    <section>
      <SubtaskChoice among={subtasks} value={subtask} pick={pick} />
      <Problem of={seen.error} />
      <Values key={subtask} all={all} at={seen.at} running={running} among={each.value?.subtasks} />
    </section>
  );
}
