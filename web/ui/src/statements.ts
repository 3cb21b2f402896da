// Which statement the cursor is in, and which statements this tab has submitted.
import { keep, recall } from "./kept";

const tokens = /--.*|\/\*[^]*?\*\/|'[^']*'|`[^`]*`|\$(\w*)\$[^]*?\$\1\$|[\p{L}\d_$]+|\S/gu;

// statementAt returns the statement that the gateway picks (see statementAt in internal/sql/session), without its
// comments and layout.
export function statementAt(script: string, cursor: number): string {
  let [before, words, inSet] = ["", [] as string[], false];
  for (const { 0: token, index } of script.matchAll(tokens)) {
    if (/^(--|\/\*[^+])/.test(token)) {
      continue;
    }
    inSet ||= words.at(-1) === "STATEMENT" && token.toUpperCase() === "SET";
    if (token !== ";" || (inSet && !/^(;|BEGIN) END$/.test(words.slice(-2).join(" ")))) {
      words.push(/^\p{L}/u.test(token) ? token.toUpperCase() : token);
      continue;
    }
    const trailing = /^(?:(?:[^\S\n]|\/\*(?:(?!\*\/).)*\*\/)*(?:--.*)?$|[ \t]*)/m.exec(script.slice(index + 1))![0];
    [before, words, inSet] = [words.join(" "), [], false];
    if (cursor <= index + 1 + trailing.length) {
      break;
    }
  }
  return words.join(" ") || before;
}

// inserts tells whether a result of statementAt starts a job that writes.
export function inserts(statement: string): boolean {
  if (!/^(CREATE|REPLACE) ((OR|REPLACE|TEMPORARY) )*TABLE /.test(statement)) {
    return /^(INSERT|EXECUTE|BEGIN|STATEMENT) /.test(statement);
  }
  let depth = 0; // An AS in parentheses belongs to a column.
  return statement.match(tokens)!.some((token) => {
    depth += Number(token === "(") - Number(token === ")");
    return token === "AS" && depth === 0;
  });
}

// Of a statement that was sent, it is not known whether it has started a job.
export type Fate = "sent" | "submitted";

const key = "submitted";
const most = 50;
const fates = () => new Map(JSON.parse(recall(key) ?? "[]") as [string, Fate][]);

// fingerprint is the 32-bit FNV-1a hash and the length of a statement. A collision costs one needless question.
function fingerprint(statement: string): string {
  let hash = 0x811c9dc5;
  for (let i = 0; i < statement.length; i++) {
    hash = Math.imul(hash ^ statement.charCodeAt(i), 0x01000193);
  }
  return `${hash} ${statement.length}`;
}

export const fateOf = (statement: string) => fates().get(fingerprint(statement));

export function setFate(statement: string, fate: Fate | undefined) {
  const own = fingerprint(statement);
  const others = [...fates()].filter(([other]) => other !== own).slice(1 - most);
  keep(key, JSON.stringify(fate ? [...others, [own, fate]] : others));
}
