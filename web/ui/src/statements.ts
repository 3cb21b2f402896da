// Which statement the cursor is in, and which statements this tab has submitted.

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

export const inserts = (statement: string) => /^(INSERT|EXECUTE|BEGIN|STATEMENT) /.test(statement);

// Of a statement that was sent, it is not known whether it has started a job.
export type Fate = "sent" | "submitted";

const key = "submitted";
const most = 50;
const fates = () => new Map(JSON.parse(sessionStorage.getItem(key) ?? "[]") as [string, Fate][]);

export const fateOf = (statement: string) => fates().get(statement);

export function setFate(statement: string, fate: Fate | undefined) {
  const others = [...fates()].filter(([other]) => other !== statement).slice(1 - most);
  sessionStorage.setItem(key, JSON.stringify(fate ? [...others, [statement, fate]] : others));
}
