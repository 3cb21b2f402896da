import { render } from "preact";
import { useEffect, useState } from "preact/hooks";
import { Refused, usePoll, type Features, type Member, type Overview } from "./api";
import { TablesPage } from "./catalog";
import { ClusterPage } from "./cluster";
import { JobPage } from "./job";
import { OverviewPage } from "./jobs";
import { followSignOuts, signOut } from "./kept";
import { JobManagerPage, TaskManagerPage } from "./machines";
import { SQLPage } from "./sql";
import { SubmitPage } from "./submit";
import { TopicsPage } from "./topics";
import "./style.css";

function decode(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part; // typed by hand: there is no such page, which is then said
  }
}

// useRoute is the address behind the hash, in parts.
function useRoute(): string[] {
  const read = () => location.hash.replace(/^#\/?/, "").split("/").map(decode);
  const [route, set] = useState(read);
  useEffect(() => {
    const change = () => {
      set(read());
      document.getElementById("main")?.focus({ preventScroll: true });
    };
    window.addEventListener("hashchange", change);
    return () => window.removeEventListener("hashchange", change);
  }, []);
  return route;
}

function useTheme(): [string, () => void] {
  const system = window.matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light";
  const [theme, set] = useState(localStorage.getItem("theme") ?? system);
  useEffect(() => {
    document.documentElement.dataset.theme = theme;
  }, [theme]);
  const other = theme === "dark" ? "light" : "dark";
  return [
    other,
    () => {
      localStorage.setItem("theme", other);
      set(other);
    },
  ];
}

const Nowhere = () => (
  <>
    <h1>There is no such page</h1>
    <a href="#/">Go to the overview</a>
  </>
);

function Page({ route }: { route: string[] }) {
  const [kind, id = "", tab = "", item, pane = ""] = route;
  switch (kind) {
    case "":
      return <OverviewPage />;
    case "jobs":
      // These become parts of paths, so a slash in them, which a crafted link may have, would make another request.
      if (!/^\w*$/.test(id) || !/^[\w:]*$/.test(item ?? "")) {
        return <Nowhere />;
      }
      return id ? <JobPage key={id} id={id} tab={tab} item={item} pane={pane} /> : <OverviewPage />;
    case "taskmanagers":
      return id ? <TaskManagerPage key={id} id={id} tab={tab} file={item} /> : <ClusterPage />;
    case "jobmanager":
      return <JobManagerPage id="" tab={id} file={tab || undefined} />;
    case "jobmanagers":
      return <JobManagerPage id={id} tab={tab} file={item} />;
    case "tables":
      return <TablesPage name={id} pane={tab} />;
    case "topics":
      return <TopicsPage name={id} />;
    case "sql":
      return /^\w*$/.test(id) ? <SQLPage key={id} job={id} /> : <Nowhere />;
    case "submit":
      return <SubmitPage />;
    default:
      return <Nowhere />;
  }
}

const places = [["", "Overview"], ["taskmanagers", "Cluster"], ["jobmanager", "JobManager"], ["topics", "Topics"], ["tables", "Tables"], ["sql", "SQL"], ["submit", "Submit new job"]] as const;

function App() {
  const route = useRoute();
  const place = route[0] === "jobs" ? "" : route[0] === "jobmanagers" ? "jobmanager" : route[0];
  const [other, toggle] = useTheme();
  useEffect(() => scrollTo(0, 0), [route[0], route[0] === "tables" || route[0] === "topics" ? "" : route[1]]); // a new page begins at its top
  const overview = usePoll<Overview>("/overview", 5000);
  const settings = usePoll<{ key: string; value: string }[]>("/jobmanager/config", 60000);
  const features = usePoll<Features>("/config", 60000).value?.features;
  const members = usePoll<{ members: Member[] }>("/registry/members", 30000).value?.members ?? [];
  const others = members.filter((m) => m.reached && !m["rest-address"].endsWith("//" + location.host));
  const has = (key: string, value: string) => settings.value?.some((s) => s.key === key && s.value === value);
  useEffect(() => {
    if (route[0] !== "jobs") { // a job has its own
      document.title = (places.find(([key]) => key === place)?.[1] ?? "No such page") + " · flink-go";
    }
  }, [route[0]]);
  return (
    <>
      <a class="skip" href="#main" onClick={(e) => { e.preventDefault(); document.getElementById("main")?.focus(); }}>Skip to content</a>
      <header>
        <strong><img src="icon.svg" alt="" />flink-go</strong>
        <nav aria-label="Main">
          {places.filter(([key]) => (key !== "submit" && key !== "sql") || features?.["web-submit"] !== false).map(([key, name]) => (
            <a key={key} href={"#/" + key} aria-current={place === key ? "page" : undefined}>{name}</a>
          ))}
        </nav>
        {has("security.insecure", "true") && <span class="state FAILED" role="alert" title="security.insecure is true: whoever reaches this cluster can run programs on it">open to everybody</span>}
        {overview.error && <span class="state FAILED" role="alert">{overview.error instanceof Refused ? "no answer" : "no connection"}</span>}
        {overview.error && others.length > 0 && (
          <span>
            Others: {others.map((m) => <a key={m.id} href={m["rest-address"] + "/" + location.hash} style={{ marginLeft: ".5em" }}>{m.id}</a>)}
          </span>
        )}
        <span class="soft">{overview.value?.["flink-commit"].replace("flink-go ", "")}</span>
        {(has("rest.auth.type", "token") || (settings.error instanceof Refused && settings.error.status === 403)) && (
          <form method="post" action="login/out" onSubmit={signOut}><button>Sign out</button></form>
        )}
        <button onClick={toggle}>{other === "dark" ? "Dark" : "Light"}</button>
      </header>
      <main id="main" tabIndex={-1}>
        <Page route={route} />
      </main>
    </>
  );
}

followSignOuts();
render(<App />, document.getElementById("app")!);
