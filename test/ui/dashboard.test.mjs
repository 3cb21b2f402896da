// The dashboard, page by page, as a person uses it: values are those of REST, nothing is written to the console as an
// error, axe finds no fault in light and dark, and names that are scripts stay text.
import assert from "node:assert/strict";
import { appendFileSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer, request as httpRequest } from "node:http";
import { createRequire } from "node:module";
import { basename, dirname, join } from "node:path";
import { after, before } from "node:test";
import { gunzipSync } from "node:zlib";
import { chromium } from "playwright-core";
import { Cluster, patience, screenshot, test, token, until } from "./cluster.mjs";

const axe = readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");
const cluster = new Cluster();
let browser;
let running; // id of a job that runs for as long as the tests
let failed; // id of a job that has failed

before(async () => {
  browser = await chromium.launch({ executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium", args: ["--no-sandbox", "--disable-dev-shm-usage"], timeout: patience });
  await cluster.start("s3.endpoint: http://127.0.0.1:1", "s3.access-key: dummy-key", "s3.secret-key: dummy-secret");
  running = await cluster.submit();
  failed = await cluster.submit("-fail", "100");
  await cluster.inState(running, "RUNNING");
  await cluster.inState(failed, "FAILED");
}, { timeout: 5 * patience });

after(async () => {
  await browser?.close();
  await cluster.stop();
});

const looks = ["light", "dark", "narrow"];
let visits = 0;

// visit opens an address of the dashboard, lets use act on it, and looks at what the browser had to say. answers has
// functions that make up the answers for some paths of REST.
async function visit(name, hash, use, { expected = [], base = cluster.url, answers = {}, timezoneId } = {}) {
  const context = await browser.newContext({ viewport: { width: 1440, height: 900 }, colorScheme: "light", reducedMotion: "reduce", timezoneId });
  const page = await context.newPage();
  page.setDefaultTimeout(patience);
  const complaints = [];
  page.on("console", (m) => m.type() === "error" && complaints.push(m.text() + " " + m.location().url));
  page.on("pageerror", (e) => complaints.push(String(e)));
  page.on("request", (r) => r.url().startsWith(base) || r.url().startsWith("data:") || complaints.push("a request to " + r.url()));
  try {
    for (const [at, answer] of Object.entries(answers)) {
      await page.route((url) => url.pathname === "/v1/" + at, (route) => route.fulfill({ json: answer(route.request().method()) }));
    }
    await page.goto(`${base}/#/${hash}`, { timeout: patience });
    await page.getByRole("heading", { level: 1 }).waitFor();
    await use(page);
    await page.setViewportSize({ width: 1280, height: 900 });
    const cut = await page.locator(".drawer .scroll").evaluateAll((all) => all.filter((e) => e.scrollWidth > e.clientWidth).length);
    assert.equal(cut, 0, `${name}: a drawer cuts off a table at 1280 px`);
    await page.setViewportSize({ width: 1440, height: 900 });
    const text = await page.locator("main").evaluate((main) => main.innerText);
    const prose = (await page.locator("main pre").allInnerTexts()).reduce((rest, printed) => rest.replace(printed, ""), text);
    assert.doesNotMatch(prose, /9223372036854|\bNaN\b|\bundefined\b|(?<![\d.])1 (record|row|slot|subtask|restart|exception|TaskManager)s\b(?!\/)/, name);
    // axe takes most of the time, so the short form gives each page one of its three looks, in turn.
    const turn = looks[visits++ % looks.length];
    const accessible = async (look) => {
      if (look === turn || process.env.TEST_SIZE === "release") {
        assert.deepEqual(await faults(page), [], `axe, ${name}, ${look}`);
      }
    };
    for (const scheme of ["light", "dark"]) {
      if (scheme === "dark") {
        await page.getByRole("button", { name: "Dark", exact: true }).click();
        await page.locator("html[data-theme=dark]").waitFor({ state: "attached" });
      }
      await screenshot(page, `${name}-${scheme}`, { fullPage: true });
      await accessible(scheme);
    }
    for (const width of [1024, 390]) { // tables scroll
      await page.setViewportSize({ width, height: 800 });
      await page.waitForFunction(() => document.documentElement.scrollWidth <= window.innerWidth);
      await screenshot(page, `${name}-${width}`, { fullPage: true });
    }
    await accessible("narrow");
    assert.equal(await page.evaluate(() => window.hacked), undefined, "a name was run as a script");
    // 503: on a machine that stands still for a moment another JobManager may come to lead, and the page asks again.
    assert.deepEqual(complaints.filter((c) => !["503", ...expected].some((e) => c.includes(e))), []);
  } finally {
    await context.close();
  }
}

async function faults(page) {
  if (!(await page.evaluate(() => "axe" in window))) {
    await page.evaluate(axe);
  }
  // Components follow a new theme or size in the frame after it.
  await page.evaluate(() => new Promise((drawn) => requestAnimationFrame(() => requestAnimationFrame(drawn))));
  const { violations } = await page.evaluate(() => window.axe.run(document, { runOnly: ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa", "best-practice"] }));
  return violations.map((v) => `${v.id}: ${v.help}: ${v.nodes.slice(0, 3).map((n) => n.html + " " + (n.any[0]?.message ?? "")).join(" | ")}`);
}

// shows waits until the page has a text, which REST tells; both change while a job runs.
async function shows(page, locator, text, what) {
  await until(what ?? `the page shows ${typeof text === "function" ? "what REST tells" : text}`, async () => {
    const want = typeof text === "function" ? await text() : text;
    return (await locator.allInnerTexts()).some((t) => t.includes(want));
  });
}

// named is what the pages call a vertex of the program. Its source has a UID, but no name of its own.
const named = (v) => (v.name.startsWith("Source") ? "numbers (Generator → read" : v.name);

const row = (page, text) => page.getByRole("row").filter({ hasText: text });
const jobRow = (page, id) => row(page, id.slice(0, 8));
const dialog = (page) => page.getByRole("dialog");
const confirm = (page, name) => dialog(page).getByRole("button", { name, exact: true }).click();
const drawer = (page) => page.getByRole("region", { name: "Details" });
const pane = (page, name) => drawer(page).getByRole("navigation").getByRole("link", { name, exact: true }).click();
const path = (id, ...rest) => "jobs/" + [id, ...rest].join("/");

// download returns the file that a button or link saves.
async function download(page, control) {
  const [file] = await Promise.all([page.waitForEvent("download"), control.click()]);
  return readFileSync(await file.path());
}

// logFile is the place for a file that a JobManager lists among its logs.
async function logFile(name) {
  const { logs } = await cluster.get("/jobmanager/logs");
  const dir = join(cluster.dir, "log"); // The folders of checkpoints beside it come and go.
  const log = readdirSync(dir, { recursive: true }).find((f) => basename(f) === logs[0].name);
  return join(dir, dirname(log), name);
}

async function act(page, name) {
  await page.getByRole("button", { name: "Actions" }).click();
  await page.getByRole("menuitem", { name }).click();
}

test("overview: slots, jobs, and the way to a job", async () => {
  await visit("overview", "", async (page) => {
    const tile = (name) => page.locator(".tile").filter({ hasText: name });
    await shows(page, tile("Available slots"), async () => {
      const o = await cluster.get("/overview"); // the job that has failed may give its slots back just now
      return `${o["slots-available"]} of ${o["slots-total"]}`;
    });
    await shows(page, tile("TaskManagers"), "2");
    await shows(page, tile("JobManagers"), "3 of 3");
    await shows(page, tile("Running jobs"), "1");
    await shows(page, jobRow(page, failed), "FAILED");
    await shows(page, jobRow(page, running), "healthy");
    await jobRow(page, running).getByRole("cell", { name: /^[12](\.\d+)? k$/ }).waitFor(); // its rate
    await page.context().grantPermissions(["clipboard-read"]);
    await page.getByRole("button", { name: "Copy " + running.slice(0, 8), exact: true }).click();
    assert.equal(await page.evaluate(() => navigator.clipboard.readText()), running);
    await page.getByRole("searchbox").fill(running);
    await jobRow(page, running).getByRole("link").click();
    await page.getByRole("heading", { level: 1, name: "shown <img" }).waitFor();
    await page.goBack();
    await jobRow(page, running).waitFor();
    assert.equal(await page.getByRole("searchbox").inputValue(), running);
    await page.getByRole("searchbox").clear();

    const { jobs } = await cluster.get("/jobs/health");
    const old = jobs.map((h) => ({ ...h, timestamp: 9000, "last-checkpoint": 8877 }));
    await page.route("**/v1/jobs/health", (route) => route.fulfill({ json: { jobs: old } }));
    await shows(page, jobRow(page, running), "123 ms", "the checkpoint's age when the job was sampled");
  });
});

test("job: the graph, with rates, and the table of vertices", async () => {
  await visit("job", path(running), async (page) => {
    const job = await cluster.get("/jobs/" + running);
    for (const v of job.vertices) {
      await page.getByRole("link", { name: named(v), exact: false }).first().waitFor();
      await shows(page, row(page, named(v)), String(v.parallelism));
    }
    await page.locator(".graph .node text").filter({ hasText: /busy \d+ %/ }).first().waitFor();
    await page.locator(".graph .node text").filter({ hasText: /watermark \d{4}-/ }).first().waitFor();
    // The rate on the edge behind the source is what REST tells, which is what the source was asked for, however often one looks.
    const edge = page.getByRole("link", { name: /^Records from numbers/ });
    await until("2000 records a second on an edge", async () => {
      const { vertices } = await cluster.get(`/jobs/${running}/watermarks`);
      const rate = vertices.find((v) => job.vertices.some((w) => w.id === v.id && w.name.startsWith("counts")))["records-in"];
      const [, shown] = /([\d.]+) k\/s/.exec(await edge.textContent());
      return Math.abs(rate - 2000) < 200 && Math.abs(1000 * Number(shown) - rate) < 200;
    });
    await until("its state in the title", async () => /^shown .*, RUNNING/.test(await page.title()));
    const byName = page.getByRole("button", { name: /^Name/ }); // sorting adds an arrow
    const first = page.locator("table:has(button.sort) tbody tr").first(); // charts have tables too
    for (const [direction, name] of [["ascending", "counts"], ["descending", "numbers"]]) {
      await byName.click();
      await page.locator(`th[aria-sort=${direction}]`).waitFor();
      await shows(page, first, name);
    }
  });
});

test("job: 50 vertices stay whole beside a drawer, zoom by keyboard, and show the one that is to blame", async () => {
  const job = await cluster.get("/jobs/" + running);
  const ids = Array.from({ length: 50 }, (_, i) => (i === 31 ? job.vertices[0].id : String(i).padStart(32, "0")));
  const load = (i, subtask) => ({ subtask, busy: i === 31 && subtask === 1 ? 1 : 0.1, backpressured: i < 31 ? 0.8 : 0, "records-in": i === 31 && subtask === 1 ? 600 : 100 });
  const finding = { vertex: ids[31], subtask: 1, since: 0 };
  const answers = {
    [path(running)]: () => ({
      ...job,
      vertices: ids.map((id, i) => ({ ...job.vertices[0], id, name: "step " + i })),
      plan: { nodes: ids.map((id, i) => ({ id, parallelism: 2, description: "step " + i, inputs: i ? [{ id: ids[i - 1], ship_strategy: "HASH" }] : [] })) },
    }),
    [path(running, "operators")]: () => ({ operators: [] }),
    [path(running, "watermarks")]: () => ({ vertices: ids.map((id, i) => ({ ...load(i, 1), id, "records-out": 1, watermark: "-9223372036854775808", subtasks: [load(i, 0), load(i, 1)] })) }),
    [path(running, "explain")]: () => ({
      ...finding, health: "slow", cause: "hot-key", sentence: "A key is hot.", metric: "numRecordsInPerSecond", value: 600,
      also: [{ ...finding, health: "stalled", cause: "watermark-stalled", sentence: "Time stands still.", metric: "currentOutputWatermark", value: -(2 ** 63) }],
    }),
  };
  await visit("graph-50", path(running), async (page) => {
    // whole: the window shows every vertex, clear of the drawer and of each other, and large enough for a name.
    const whole = () => page.waitForFunction(() => {
      const right = document.querySelector(".drawer")?.getBoundingClientRect().left ?? innerWidth;
      const all = [...document.querySelectorAll(".graph .frame")].map((e) => e.getBoundingClientRect());
      const apart = (a, b) => a === b || a.right <= b.left || b.right <= a.left || a.bottom <= b.top || b.bottom <= a.top;
      return all.length === 50 && all.every((a) => a.left >= 0 && a.right <= right && a.top >= 0 && a.bottom <= innerHeight && a.width > 70 && all.every((b) => apart(a, b)));
    });
    const slow = page.getByRole("link", { name: /^step 31, .*bottleneck · skew 6×$/ });
    await slow.waitFor();
    assert.deepEqual(await page.locator("main .pill").allInnerTexts(), ["slow"], "a job has one health");
    await shows(page, page.getByRole("status"), "Time stands still.");
    await whole();
    await slow.press("Enter");
    await drawer(page).waitFor();
    await whole();
    for (let i = 0; i < 4; i++) {
      await slow.press("+");
    }
    await slow.getByText("busy 100 %", { exact: true }).waitFor(); // the small print
    const view = await page.locator(".drawing .view").boundingBox();
    assert.ok(view.height < page.viewportSize().height, "a zoomed graph scrolls within its frame");
    await slow.press("0");
    await whole();
  }, { answers });
});

test("job: the branches of a graph are drawn in the order of the plan", async () => {
  const job = await cluster.get("/jobs/" + running);
  const ids = [job.vertices[0].id, ...["1", "2", "3"].map((digit) => digit.repeat(32))];
  const inputs = [{ id: ids[0], ship_strategy: "HASH" }];
  const answers = {
    [path(running)]: () => ({
      ...job,
      vertices: ids.map((id, i) => ({ ...job.vertices[0], id, name: "step " + i })),
      plan: { nodes: ids.map((id, i) => ({ id, parallelism: 2, description: "step " + i, inputs: i ? inputs : [] })) },
    }),
    [path(running, "operators")]: () => ({ operators: [] }),
  };
  await visit("graph-branches", path(running), async (page) => {
    const box = (i) => page.locator(`.graph .node[href$="${ids[i]}"] .frame`).boundingBox();
    const [first, second, third] = [await box(1), await box(2), await box(3)];
    const precedes = (a, b) => a.y + a.height <= b.y || a.x + a.width <= b.x;
    assert.ok(precedes(first, second) && precedes(second, third), JSON.stringify([first, second, third]));
  }, { answers });
});

test("TaskManagers: 500 jobs are listed by urgency, and found on the map", async () => {
  const [line] = (await cluster.get("/jobs/overview")).jobs.filter((j) => j.jid === running);
  const [tm] = (await cluster.get("/slots")).taskmanagers;
  const jobs = Array.from({ length: 500 }, (_, i) => ({ ...line, jid: String(i).padStart(32, "0"), name: "job " + i }));
  const slot = (j) => ({ job: j.jid, "job-name": j.name, running: 1, subtasks: [{ vertex: j.jid, "vertex-name": "work", subtask: 0, busy: 0.5, backpressured: 0 }] });
  const answers = {
    "jobs/overview": () => ({ jobs }),
    "jobs/health": () => ({ jobs: jobs.map((j, i) => ({ jid: j.jid, health: i === 432 ? "failing" : "healthy", sentence: "", "records-in": 1, lag: null, "pending-records": 1 })) }),
    slots: () => ({ taskmanagers: [0, 1, 2, 3, 4].map((i) => ({ ...tm, id: "tm" + i, freeSlots: i % 4, slots: jobs.slice(100 * i, 100 * i + 100).map(slot) })) }),
  };
  await visit("many", "", async (page) => {
    await shows(page, page.locator("tbody tr").first(), "job 432");
    await page.getByText("50 of 500").waitFor();
    await page.getByRole("button", { name: "1 failing" }).click();
    await until("only that job is listed", async () => (await page.locator("tbody tr").count()) === 1);
    await page.getByRole("link", { name: "Cluster" }).click();
    await until("a square for each slot", async () => (await page.locator(".dense .slot").count()) === 500);
    await screenshot(page, "many-map");
    await page.getByLabel("Order of TaskManagers").selectOption("Most available slots");
    await shows(page, page.locator(".machine h2").first(), "tm3");
    await page.getByRole("searchbox").fill("job 432");
    await page.getByRole("region", { name: "TaskManager tm4" }).getByRole("link", { name: /^work/ }).waitFor();
    await page.reload();
    assert.equal(await page.getByRole("searchbox").inputValue(), "job 432");
    assert.equal(await page.getByLabel("Order of TaskManagers").inputValue(), "Most available slots");
  }, { answers });
});

test("vertex: subtasks as REST counts them", async () => {
  const job = await cluster.get("/jobs/" + running);
  const v = job.vertices.find((x) => x.name.includes("counts"));
  await until("a history", async () => (await cluster.get(`/jobs/${running}/vertices/${v.id}/history`)).samples.length > 2);
  await visit("vertex", path(running, "vertices", v.id), async (page) => {
    await page.getByRole("heading", { level: 2, name: v.name }).waitFor();
    await page.locator(".key").filter({ hasText: /^in [1-9]/ }).waitFor();
    const box = await drawer(page).boundingBox();
    assert.ok(box.y + box.height <= page.viewportSize().height, "the drawer ends below the screen");
  });
  await visit("vertex-tabs", path(running, "vertices", v.id), async (page) => {
    await pane(page, "Subtasks");
    const of = await cluster.get(`/jobs/${running}/vertices/${v.id}`);
    for (const s of of.subtasks) {
      await shows(page, page.getByRole("row"), s.endpoint);
    }
    await shows(page, page.locator("p"), "times the mean", "skew of a hot key");
    await page.getByText("By TaskManager").click();
    const { taskmanagers } = await cluster.get(`/jobs/${running}/vertices/${v.id}/taskmanagers`);
    await page.locator("details").getByRole("link", { name: taskmanagers[0].endpoint }).waitFor();
    await screenshot(page, "vertex-subtasks");
    const subtasks = [30, 100, 9, 20].map((n, subtask) => ({ ...of.subtasks[0], subtask, metrics: { ...of.subtasks[0].metrics, "read-records": n, "write-records": 0 } }));
    await page.route((url) => url.pathname.endsWith(v.id), (route) => route.fulfill({ json: { subtasks } }));
    for (const [name, received] of Object.entries({ Minimum: 9, Median: 25, Maximum: 100 })) {
      await row(page, name).getByRole("cell", { name: new RegExp(`^${received} [\\d.]+ \\w*B$`) }).waitFor();
    }
    let seconds = 0;
    const loaded = (busy, subtask) => ({
      ...of.subtasks[0], subtask, attempt: 7, "taskmanager-id": "tm" + subtask, endpoint: "host" + subtask,
      metrics: {
        ...of.subtasks[0].metrics, "read-records": busy * seconds, "accumulated-backpressured-time": 0,
        "accumulated-busy-time": busy * seconds, "accumulated-idle-time": (1000 - busy) * seconds,
      },
    });
    const next = (route) => (seconds++, route.fulfill({ json: { subtasks: [900, 100].map(loaded) } }));
    await page.route((url) => url.pathname.endsWith(v.id), next);
    const outlier = drawer(page).locator(".notice");
    await shows(page, outlier, "host0 are 90 % busy with 900 records/s each, the others 10 % with 100. The data is");
    await screenshot(page, "vertex-outlier");
    await pane(page, "Backpressure");
    await shows(page, drawer(page).getByRole("row"), async () => (await cluster.get(`/jobs/${running}/vertices/${v.id}/backpressure`)).subtasks[0].backpressureLevel);
    await drawer(page).locator("th[aria-sort=descending]", { hasText: "Busy" }).waitFor();
    await screenshot(page, "vertex-backpressure");
    await pane(page, "Watermarks");
    const marks = drawer(page);
    await marks.getByText(/Held by subtask [01] of numbers.* which has sent \d{4}-/).waitFor();
    // Watermarks move: the page has to come to one that REST has told before.
    const [before] = await cluster.get(`/jobs/${running}/vertices/${v.id}/watermarks`);
    await until("watermarks go on", async () => Number(await marks.getByRole("row").nth(1).getByRole("cell").last().innerText()) >= Number(before.value));
    for (const [direction, first] of Object.entries({ ascending: "0", descending: "1" })) {
      await marks.getByRole("button", { name: /^Subtask/ }).click();
      await marks.locator(`th[aria-sort=${direction}]`).waitFor();
      assert.equal(await marks.locator("td").first().innerText(), first);
    }
    await pane(page, "Metrics");
    await page.locator(".charts .key").filter({ hasText: /max [\d.]+/ }).nth(2).waitFor();
    await screenshot(page, "vertex-metrics");
    const tops = await drawer(page).locator(".tools > label").evaluateAll((all) => all.map((e) => e.offsetTop));
    assert.ok(Math.abs(tops[0] - tops[1]) < 10, "the filter stands beside the list of metrics");
    await page.getByLabel("Filter metrics").fill("recordsinper");
    await until("only matching metrics are offered", async () => {
      const [, ...offered] = await page.getByLabel("Add a chart").locator("option").allTextContents();
      return offered.length > 0 && offered.every((name) => name.includes("RecordsInPer"));
    });
    for (const name of ["numRecordsInPerSecond", "numRecordsOutPerSecond", "busyTimeMsPerSecond"]) {
      await page.getByRole("button", { name: "Remove the chart of " + name }).click();
    }
    await page.getByLabel("Add a chart").selectOption("numRecordsInPerSecond");
    await page.reload();
    await until("the choice is kept", async () => (await page.getByRole("button", { name: /^Remove the chart/ }).count()) === 1);
    await page.locator(".charts .key").filter({ hasText: /max [\d.]+/ }).waitFor();
    await page.getByRole("combobox", { name: /^Subtask/ }).selectOption("1");
    await page.locator(".charts .key").filter({ hasText: /subtask 1: [\d.]+/ }).waitFor();
  });
});

test("source: accumulators of the vertex, and no watermarks of an input that it does not have", async () => {
  const job = await cluster.get("/jobs/" + running);
  const v = job.vertices.find((x) => x.name.startsWith("Source"));
  await visit("source", path(running, "vertices", v.id, "accumulators"), async (page) => {
    await row(page, "seen <img").getByText(/^from \d+ \(subtask [01]\) to \d+ \(subtask [01]\)$/).waitFor();
    await screenshot(page, "source-extremes");
    const subtasks = ["first", "second"].map((value) => ({ "user-accumulators": [{ name: "own", type: "Text", value }] }));
    await page.route(/subtasks\/accumulators$/, (route) => route.fulfill({ json: { subtasks } }));
    await page.getByRole("combobox", { name: /^Subtask/ }).selectOption("1");
    await shows(page, drawer(page).getByRole("row"), "second");
    await screenshot(page, "source-accumulators");
    await pane(page, "Metrics");
    const charts = page.getByLabel("Add a chart");
    const bad = charts.locator("option").filter({ hasText: "bad__img" }).first();
    await bad.waitFor({ state: "attached" });
    await charts.selectOption(await bad.textContent());
    await page.getByRole("button", { name: /^Remove the chart of .*bad__img/ }).waitFor();
    assert.equal(await page.getByRole("link", { name: "Watermarks" }).count(), 0);
    await page.keyboard.press("Escape");
    await drawer(page).waitFor({ state: "detached" });
  });
});

test("flame graph: taken at once, read with the keyboard", async () => {
  const job = await cluster.get("/jobs/" + running);
  const v = job.vertices.find((x) => x.name.startsWith("Source"));
  await visit("flames", path(running, "vertices", v.id), async (page) => {
    await Promise.all([page.waitForResponse(/flamegraph\?type=full$/), pane(page, "Flame graph")]);
    const all = page.getByRole("treeitem");
    const take = page.getByRole("button", { name: "Take a profile" });
    // In a second of a busy machine a task may not run, or not answer.
    const profile = (what, there) => until(what, async () => (await take.isVisible()) && ((await there()) || (await take.click(), false)));
    const has = (text) => async () => (await all.filter({ hasText: text }).count()) > 0;
    await profile("a profile", has("(*Task)."));
    assert.equal(await has("go.shape")(), false);
    await all.first().focus();
    await page.keyboard.press("ArrowDown");
    const reached = await page.evaluate(() => document.activeElement.getAttribute("aria-label"));
    assert.match(reached, /^\S+:\d+: .*\d+ %$/);
    await page.keyboard.press("Enter");
    await page.getByRole("button", { name: "Show all" }).waitFor();
    await page.keyboard.press("Escape");
    await shows(page, all, "all");
    await page.getByRole("combobox", { name: /^Type/ }).selectOption("off_cpu");
    await profile("what tasks wait for", has("gopark"));
    const both = await all.first().getAttribute("aria-label");
    await page.getByRole("combobox", { name: /^Subtask/ }).selectOption("1");
    await profile("one subtask has less time than both", async () => (await all.count()) > 0 && (await all.first().getAttribute("aria-label")) !== both);
    const node = (name, value, ...children) => ({ name, value, children });
    const parse = (line) => node("main.parse:" + line, 30, node("runtime.mallocgc:1", 20));
    const data = node("root", 100, node("main.a:1", 70, parse(5)), node("main.b:1", 30, parse(6)));
    await page.route(/flamegraph/, (route) => route.fulfill({ json: { data, endTimestamp: 1 } }));
    await page.getByRole("combobox", { name: /^Type/ }).selectOption("on_cpu");
    await shows(page, drawer(page).getByRole("row").nth(1), "main.parse\t60 ms, 60 %");
    await page.getByRole("button", { name: "main.parse" }).press("Enter");
    await until("both calls are marked", async () => (await page.locator(".flames .match").count()) === 2);
    const [frame, root, call] = await Promise.all(
      [page.getByRole("tree"), all.first(), page.locator(".flames .match").first()].map((e) => e.boundingBox()),
    );
    assert.ok(root.y + root.height <= call.y, "a call is drawn below its callers");
    assert.ok(call.y + call.height <= frame.y + frame.height, "the frame has room for the calls");
  });
});

test("records: a sample of an edge, without what the program masks", async () => {
  await visit("records", path(running), async (page) => {
    await page.getByRole("link", { name: /^Records from numbers/ }).press("Enter");
    const record = page.getByRole("cell").filter({ hasText: '"Card":"***"' });
    await record.first().waitFor();
    assert.equal((await page.locator("main").textContent()).includes("4711"), false, "a masked field is shown");
    await page.getByRole("button", { name: "Stop", exact: true }).click();
  });
});

test("records: numbers are shown as they were sent", async () => {
  const record = '{"id":9007199254740993,"prices":[1.10,12345678901234567.89,-0,7,1e+400],"2":"n1 \\"3\\\\"}';
  await visit("records-numbers", path(running), async (page) => {
    await page.evaluate(() => { // as in an older browser
      const { parse } = JSON;
      JSON.parse = (text, revive) => parse(text, revive && ((key, value) => revive(key, value)));
      delete JSON.rawJSON;
    });
    const body = `{"records":[{"from":"a","to":"b","subtask":0,"timestamp":1,"record":${record}}]}`;
    await page.route(/\/records\?/, (route) => route.fulfill({ body }));
    await page.getByRole("link", { name: /^Records from numbers/ }).press("Enter");
    await shows(page, drawer(page).getByRole("cell"), record);
    await page.getByRole("button", { name: "Stop", exact: true }).click();
  });
});

test("records: the output of an operator within a chain", async () => {
  const { operators } = await cluster.get(`/jobs/${running}/operators`);
  const sink = operators.find((o) => o.name.startsWith("sink"));
  await visit("records-operator", path(running, "vertices", sink.vertex, "records"), async (page) => {
    await page.getByRole("combobox", { name: /^Operator/ }).selectOption(sink.id);
    await page.getByRole("button", { name: "Watch" }).click();
    await page.getByRole("cell").filter({ hasText: '"Key":' }).first().waitFor();
  });
});

test("explain: one sentence at the top of a job, with its proof", async () => {
  await visit("explain", path(running), async (page) => {
    const told = () => cluster.get(`/jobs/${running}/explain`);
    await until("nothing holds the job back", async () => (await told()).cause === "none");
    await shows(page, page.getByRole("status"), "Nothing holds the job back: it reads ");
  });
});

test("explain: what a job suffers from, and the way to the vertex that is to blame", async () => {
  const job = await cluster.submit("-work", "1s");
  try {
    const told = await until("a cause", async () => {
      const e = await cluster.get(`/jobs/${job}/explain`);
      return e.cause === "slow-sink" && e;
    });
    await visit("explain-slow", path(job), async (page) => {
      const why = page.getByRole("status").filter({ hasText: "holds the job back" });
      await why.getByText(told.metric).waitFor();
      await why.getByRole("link").first().click();
      await page.waitForURL(new RegExp(`/vertices/${told.vertex}$`));
    });
  } finally {
    await cluster.cli("cancel", "-m", cluster.url, job); // others need its slots
  }
});

test("timeline: attempts that have failed stay beside those that came after", async () => {
  const job = await cluster.submit("-fail", "2000", "-restart");
  const former = await until("a second attempt", async () => {
    const { vertices } = await cluster.get("/jobs/" + job);
    for (const v of vertices) {
      const { subtasks } = await cluster.get(`/jobs/${job}/vertices/${v.id}/subtasktimes?attempts=all`);
      if (subtasks.some((s) => s.timestamps.FAILED > 0) && subtasks.some((s) => s.attempt > 0)) {
        return v;
      }
    }
  });
  await visit("timeline-failed", path(job, "timeline"), async (page) => {
    const timeline = page.getByRole("img", { name: `Timeline of ${named(former)}` });
    await timeline.locator("rect.FAILED").first().waitFor();
    assert.equal(await timeline.locator("rect.FAILED ~ rect:not(.FAILED)").count(), 0, "a bar covers a failure");
  });
  await cluster.cli("cancel", "-m", cluster.url, job);
});

test("explain: charts give no current value for a job without recent samples", async () => {
  const values = { "records-in": 7, "records-out": 7, busy: 0, backpressured: 0, lag: null };
  const sample = (timestamp) => ({ timestamp, ...values });
  let age = 0;
  const history = () => ({ samples: [sample(Date.now() - age - 5000), sample(Date.now() - age)] });
  await visit("job-stale", path(running), async (page) => {
    const caption = page.locator("figcaption");
    await caption.filter({ hasText: /^Records per second\s*in 7/ }).waitFor();
    age = 120_000;
    await caption.filter({ hasText: /^Records per second\s*in\s*out\s*$/ }).waitFor();
  }, { answers: { [path(running, "history")]: history } });
});

test("timeline: every vertex", async () => {
  const job = await cluster.get("/jobs/" + running);
  await visit("timeline", path(running, "timeline"), async (page) => {
    for (const v of job.vertices) {
      await page.getByRole("img", { name: `Timeline of ${named(v)}` }).locator("rect.RUNNING").first().waitFor();
    }
  });
});

test("a link that hides another request in its id starts none", async () => {
  await visit("hidden-request", "jobs/" + running + "%2Fyarn-cancel", async (page) => {
    page.on("request", (r) => assert.equal(r.url().includes("yarn-cancel"), false));
    for (const hidden of ["\\yarn-cancel", "/vertices/..%2Fyarn-cancel", "%2Fyarn-cancel"]) {
      await page.goto(`${cluster.url}/#/`);
      await page.getByRole("heading", { level: 1, name: "Overview" }).waitFor();
      await page.goto(`${cluster.url}/#/jobs/${running}${hidden}`);
      await page.getByRole("heading", { level: 1, name: "There is no such page" }).waitFor();
    }
  });
});

test("exceptions: the cause of a failure, word for word", async () => {
  await visit("exceptions", path(failed), async (page) => {
    await page.getByRole("link", { name: "Exceptions" }).click();
    const [entry] = (await cluster.get(`/jobs/${failed}/exceptions`)).exceptionHistory.entries;
    assert.match(entry.stacktrace, /planned failure <img/);
    await page.getByRole("heading", { level: 2, name: "planned failure <img src=x onerror=" }).waitFor();
    await shows(page, page.locator(".failure p"), `(subtask ${entry.taskName.includes("(1/2)") ? 0 : 1}, attempt 0)`);
    const again = (i) => ({ ...entry, taskName: `read (${i}/3) - execution #${i}`, stacktrace: `offset ${i * 7} is bad\nmain.go:1` });
    const entries = [again(3), again(2), { ...again(2), stacktrace: "the disk is full" }, again(1)];
    await page.route(/exceptions\?maxExceptions=200/, (route) => route.fulfill({ json: { exceptionHistory: { entries } } }));
    await page.getByText("All 3 occurrences").click();
    await shows(page, page.locator("pre"), "offset 7 is bad");
    assert.deepEqual(await page.locator(".failure h2").allInnerTexts(), ["offset 21 is bad", "the disk is full"]);
  });
});

test("a failed job: the cause comes first, the vertex is marked, and its output is one click away", async () => {
  await visit("failed", path(failed), async (page) => {
    await shows(page, page.getByRole("status"), "planned failure <img");
    await page.locator(".graph .node").filter({ hasText: "numbers", has: page.locator(".frame.failed") }).waitFor();
  });
  await visit("job-logs", path(failed), async (page) => {
    await page.getByRole("link", { name: "Worker output" }).click();
    await shows(page, page.locator("pre"), "out | opened <img src=x");
    await shows(page, page.locator("pre div").filter({ hasText: "err | time=" }), "planned failure");
  });
  const printed = await cluster.cli("logs", "-m", cluster.url, "--stdout", running.slice(0, 8));
  assert.match(printed, /^(opened <img.*\n){2,}$/);
});

test("checkpoints: history as REST tells it, and one by subtask", async () => {
  await until("two checkpoints", async () => (await cluster.get(`/jobs/${running}/checkpoints`)).counts.completed > 1);
  await visit("checkpoints", path(running, "checkpoints"), async (page) => {
    // Their number grows: the page has to come to one that REST has told before.
    const before = await cluster.get(`/jobs/${running}/checkpoints`);
    const completed = page.locator(".tile").filter({ hasText: "Completed" }).locator("b").first();
    await until("the page counts them", async () => parseInt(await completed.innerText(), 10) >= before.counts.completed);
    await page.locator("figcaption").filter({ hasText: /^Size\s*full [\d.]+ (Ki)?B/ }).waitFor();
    const done = before.history.find((k) => k.status === "COMPLETED");
    await page.goto(`${cluster.url}/#/${path(running, "checkpoints", String(done.id))}`);
    await page.getByRole("heading", { level: 2, name: `Checkpoint ${done.id}` }).waitFor();
    await page.locator("details[open] table tbody tr").first().waitFor();
    const { tasks } = await cluster.get(`/jobs/${running}/checkpoints/details/${done.id}`);
    for (const v of (await cluster.get("/jobs/" + running)).vertices) {
      const sums = page.getByRole("table", { name: "Sums by vertex" }).getByRole("row").filter({ hasText: named(v) });
      await shows(page, sums, `${tasks[v.id].num_subtasks} of ${tasks[v.id].num_subtasks}`);
      await sums.getByRole("cell").last().filter({ hasText: tasks[v.id].state_size < 1024 ? `${tasks[v.id].state_size} B` : "iB" }).waitFor();
    }
    await drawer(page).getByRole("rowheader", { name: "Median" }).first().waitFor();
    await page.getByText("Summary").click();
    await row(page, "p99.9").waitFor();
    const latest = { ...before.latest, failed: { ...done, is_savepoint: true, failure_message: "no space" } };
    await page.route(/\/checkpoints$/, (route) => route.fulfill({ json: { ...before, latest } }));
    await shows(page, page.locator(".notice").filter({ hasText: "no space" }), `Savepoint ${done.id} failed at`);
  });
});

test("accumulators: values as REST tells them", async () => {
  await visit("accumulators", path(failed, "accumulators"), async (page) => {
    const { "user-task-accumulators": all } = await cluster.get(`/jobs/${failed}/accumulators`);
    for (const a of all) {
      await shows(page, row(page, a.name), a.value);
    }
    await page.getByRole("link", { name: "Configuration", exact: true }).click();
    await shows(page, row(page, "jid"), failed);
    await screenshot(page, "configuration");
    await page.goto(`${cluster.url}/#/${path(running, "accumulators")}`);
    await row(page, "seen <img").waitFor();
    await page.locator("figcaption").filter({ hasText: /seen <img.*value \d/ }).waitFor();
  });
});

test("overview: an application says why its job does not match its configuration", async () => {
  const message = "The upgrade was refused: <img src=x onerror=window.hacked=1> has lost its state.";
  const answers = {
    config: () => ({ features: { application: true } }),
    application: () => ({ state: "failed", message, revision: "0123456789abcdef", jid: running }),
  };
  await visit("application", "", async (page) => {
    const card = page.getByRole("region", { name: "Application" });
    await shows(page, card, message);
    await shows(page, card.locator(".state"), "failed");
    assert.equal(await card.getByRole("link", { name: "Versions" }).getAttribute("href"), "#/" + path(running, "versions"));
  }, { answers });
});

test("explain: times are in the browser's zone, and the diagnosis is the server's", async () => {
  const [{ id: vertex }] = (await cluster.get("/jobs/" + running)).vertices;
  const silent = { vertex, subtask: 0, metric: "reportTime", value: 0, since: 1 };
  let told = { ...silent, health: "unknown", cause: "unknown", sentence: "It waits since 2026-01-02 20:00:00 UTC." };
  const answers = { [path(running, "explain")]: () => told };
  await visit("time-zone", path(running), async (page) => {
    const causes = page.locator(".causes");
    assert.equal(await causes.innerText(), "It waits since 2026-01-03 01:30:00. Subtask 0");
    told = { ...silent, health: "starting", cause: "starting", sentence: "4 of 4 subtasks do not run yet." };
    await page.reload();
    assert.equal(await causes.innerText(), "4 of 4 subtasks do not run yet. Subtask 0");
  }, { answers, timezoneId: "Asia/Kolkata" });
});

test("vertex: backpressure leads to the busy vertex", async () => {
  const [source, next] = (await cluster.get("/jobs/" + running)).vertices;
  const { vertices } = await cluster.get(`/jobs/${running}/watermarks`);
  const loaded = (m) => ({ ...m, busy: m.id === next.id ? 0.97 : 0.02, backpressured: m.id === source.id ? 0.9 : 0 });
  await visit("backpressure", path(running, "vertices", source.id, "backpressure"), async (page) => {
    await shows(page, drawer(page).locator("p"), `it waits for is ${next.name}, at 97 %.`);
  }, { answers: { [path(running, "watermarks")]: () => ({ vertices: vertices.map(loaded) }) } });
});

test("TaskManagers: a drain begins on the map, says why a job stays, and is undone", async () => {
  const [tm] = (await cluster.get("/slots")).taskmanagers;
  // The answers are made up, because a real drain would move the jobs that other tests look at.
  let draining = false;
  const answers = {
    slots: () => ({ taskmanagers: [{ ...tm, draining }] }),
    [`taskmanagers/${encodeURIComponent(tm.id)}/drain`]: (method) => {
      draining = { POST: true, DELETE: false }[method] ?? draining;
      return { draining, drained: false, jobs: [{ job: running, "job-name": "words", slots: 1, reason: "it needs 2 slots" }] };
    },
  };
  await visit("taskmanager-drain", "taskmanagers", async (page) => {
    await page.getByRole("button", { name: "Drain", exact: true }).click();
    await confirm(page, "Drain");
    await page.getByText("it needs 2 slots").waitFor();
    await page.getByRole("button", { name: "Undo drain" }).click();
    await page.getByRole("button", { name: "Drain", exact: true }).waitFor();
  }, { answers });
});

test("map: colors are health, jobs stay under the mouse, and a drain says whether they fit", async () => {
  const [tm] = (await cluster.get("/slots")).taskmanagers;
  const subtasks = [{ vertex: "v", "vertex-name": "CoProcess", "vertex-label": "match", subtask: 2, busy: 0.5, backpressured: 0 }];
  const slot = (job) => ({ job, "job-name": job, running: 1, subtasks });
  const machine = (id, jobs, more) => ({ ...tm, id, slotsNumber: jobs.length, freeSlots: jobs.filter((j) => !j).length, slots: jobs.map(slot), ...more });
  const taskmanagers = [
    machine("a", ["billing", "orders"]), machine("b", ["totals", null]),
    machine("c", [null, null], { blocked: true, blockedReason: "it cannot start a worker: no space left on device", blockedUntil: Date.now() }),
  ];
  const jobs = ["billing", "orders", "totals"].map((jid) => ({ jid, health: "healthy" }));
  await visit("map", "taskmanagers", async (page) => {
    await page.getByText("It is blocked, because it cannot start a worker").waitFor();
    await page.locator(".tenant").first().getByText("healthy").hover();
    jobs[2].health = "failing";
    await shows(page, page.locator(".slot.health-failing"), "totals");
    assert.deepEqual(await page.locator(".tenant a").allInnerTexts(), ["billing", "orders", "totals"]);
    await page.getByRole("heading", { level: 1 }).hover();
    await shows(page, page.locator(".tenant").first(), "totals");

    await page.getByRole("button", { name: "Drain" }).first().click();
    await shows(page, dialog(page), "do not fit: they use 2 slots here, and the other TaskManagers have 1 to spare");
    await screenshot(page, "map-drain");
    taskmanagers.push(machine("d", [null]));
    await shows(page, dialog(page), "Its jobs fit");
    await confirm(page, "Go back");
  }, { answers: { slots: () => ({ taskmanagers }), "jobs/health": () => ({ jobs }) } });
});

test("graph: the program's names, one number for a subtask, no skew at a source, and room on a phone", async () => {
  const job = await cluster.get("/jobs/" + running);
  const all = [["orders", "Generator"], ["payments", "Generator"], ["match", "CoProcess", "orders", "payments"], ["report", "Print", "match"]];
  const load = (subtask) => ({ subtask, busy: 0.1, backpressured: 0, "records-in": subtask ? 0 : 408 });
  const finding = { health: "failing", vertex: "match", subtask: 2, metric: "reportTime", sentence: "CoProcess (3/3) failed: try (1/5). " + "More words. ".repeat(40) };
  const answers = {
    [path(running)]: () => ({
      ...job, vertices: all.map(([id, name]) => ({ ...job.vertices[0], id, name })),
      plan: { nodes: all.map(([id, description, ...from]) => ({ id, description, inputs: from.map((id) => ({ id, ship_strategy: "HASH" })) })) },
    }),
    [path(running, "operators")]: () => ({ operators: all.map(([id, name]) => ({ id, name, vertex: id, label: id })) }),
    [path(running, "watermarks")]: () => ({ vertices: all.map(([id]) => ({ ...load(0), id, "records-out": 408, subtasks: [0, 1].map(load) })) }),
    [path(running, "explain")]: () => ({ ...finding, cause: "failures", also: [{ ...finding, cause: "blocked" }] }),
  };
  await visit("graph-names", path(running), async (page) => {
    await page.getByRole("link", { name: /^match \(CoProcess\).*skew > 100×$/ }).waitFor();
    await page.getByRole("link", { name: /^orders \(Generator\).*backpressured 0 %, RUNNING$/ }).waitFor();
    await shows(page, page.locator(".causes"), "CoProcess (subtask 2) failed: try (1/5).");
    await page.setViewportSize({ width: 390, height: 800 });
    assert.ok((await page.locator(".drawing").boundingBox()).y < 400, "the graph begins in the upper half");
  }, { answers });
});

test("TaskManagers: one that has left says so", async () => {
  const at = "taskmanagers/" + encodeURIComponent((await cluster.get("/taskmanagers")).taskmanagers[0].id);
  await visit("taskmanager-left", at, async (page) => {
    await page.getByRole("button", { name: /^Drain/ }).waitFor();
    const isIts = (url) => url.pathname.startsWith("/v1/" + at);
    await page.route(isIts, (route) => route.fulfill({ status: 404, json: {} }));
    await page.getByText("has left the cluster").waitFor();
    assert.equal(await page.locator("main").getByRole("alert").count(), 1);
    assert.equal(await page.getByRole("button", { name: /^Drain/ }).count(), 0);
  }, { expected: ["404"] });
});

test("TaskManagers: slots, logs, goroutines", async () => {
  await visit("taskmanagers", "taskmanagers", async (page) => {
    const machine = (id) => page.getByRole("region", { name: "TaskManager " + id });
    await page.getByRole("link", { name: "numbers #1" }).first().waitFor();
    for (const t of (await cluster.get("/taskmanagers")).taskmanagers) {
      await shows(page, machine(t.id), async () => {
        const now = await cluster.get("/taskmanagers/" + encodeURIComponent(t.id));
        return `${now.freeSlots} of ${now.slotsNumber}`;
      });
    }
    for (const v of (await cluster.get("/jobs/" + running)).vertices) {
      for (const s of (await cluster.get(`/jobs/${running}/vertices/${v.id}`)).subtasks) {
        await machine(s["taskmanager-id"]).locator(`a[href*="${running}"]`).and(page.getByTitle(`${v.name}, subtask ${s.subtask}`)).waitFor();
      }
    }
  });
  const { busy, worker } = await until("a worker of the job", async () => {
    for (const busy of (await cluster.get("/taskmanagers")).taskmanagers) {
      const { workers } = await cluster.get(`/taskmanagers/${encodeURIComponent(busy.id)}/workers`);
      const worker = workers.find((w) => w.job === running && w.tasks.length > 0);
      if (worker) {
        return { busy, worker };
      }
    }
  });
  await visit("taskmanager", "taskmanagers/" + encodeURIComponent(busy.id), async (page) => {
    const shown = jobRow(page, running);
    for (const t of worker.tasks) {
      await shown.getByRole("link").and(page.getByTitle(t["vertex-name"], { exact: true })).waitFor();
    }
    await shows(page, shown, "MiB", "the memory of a worker");
    await page.locator("figcaption").filter({ hasText: /^Resident memory.*TaskManager [\d.]+ MiB.*workers [\d.]+ MiB/ }).waitFor();
    await page.locator(".meter").filter({ hasText: /^Memory with workers [\d.]+ MiB of [\d.]+ [MG]iB/ }).waitFor();
    await shown.getByRole("button", { name: "Who holds it" }).press("Enter");
    const holders = page.getByRole("region", { name: "Holders of memory" }).getByRole("row");
    await shows(page, holders, async () => (await cluster.get(`/jobs/${running}/explain`)).memory[0].holder);
  });
  await visit("taskmanager-logs", `taskmanagers/${encodeURIComponent(busy.id)}/logs`, async (page) => {
    assert.match(await (await fetch(`${cluster.url}/v1/taskmanagers/${encodeURIComponent(busy.id)}/stdout`)).text(), /opened <img/);
    await shows(page, page.locator("pre"), "level=INFO"); // the daemon's own log is open
    const output = page.getByRole("option", { name: new RegExp(`worker-${running}-\\d+.out`) }).first();
    await page.locator('optgroup[label^="shown <img"][label$="(RUNNING)"]').filter({ hasText: running })
      .filter({ hasText: /B, written \d{4}-/ }).waitFor({ state: "attached" });
    await page.getByRole("combobox", { name: "File" }).selectOption(await output.getAttribute("value"));
    await shows(page, page.locator("pre"), "opened <img src=x");
  });
  await visit("taskmanager-goroutines", `taskmanagers/${encodeURIComponent(busy.id)}/threads`, async (page) => {
    await shows(page, page.locator("pre"), "× goroutine [");
    const stack = (id, f) => `goroutine ${id} [select, ${id} minutes]:\nmain.(*T).${f}(0xc${id}, {0x1})\n\tmain.go:7 +0x1f\n`;
    const blocks = [stack(1, "rare"), stack(2, "often"), stack(3, "often"), "worker 1\n", stack(4, "often")];
    await page.route(/thread-dump/, (route) => route.fulfill({ json: { threadInfos: blocks.map((b) => ({ stringifiedThreadInfo: b })) } }));
    await page.getByRole("button", { name: "Refresh" }).click();
    const group = (n, f) => `${n} × goroutine [select]:\nmain.(*T).${f}\n\tmain.go:7\n`;
    const want = [group(2, "often"), group(1, "rare"), "worker 1\n", group(1, "often")].join("\n");
    await until("equal stacks of a process are one group", async () => (await page.locator("pre > div").allTextContents()).join("\n") === want);
    assert.equal(String(await download(page, page.getByRole("button", { name: "Download" }))), blocks.join("\n"));
  });
});

test("JobManager: configuration, environment, logs, goroutines, also of one that does not lead", async () => {
  await visit("jobmanager", "jobmanager", async (page) => {
    for (const tab of ["Configuration", "Environment", "Logs", "Goroutines", "Process"]) {
      await page.getByRole("navigation", { name: "JobManager" }).getByRole("link", { name: tab }).click();
      await page.locator("table tbody tr, pre, .tile").first().waitFor();
    }
    await page.getByRole("navigation", { name: "JobManager" }).getByRole("link", { name: "Configuration" }).click();
    for (const { key, value } of (await cluster.get("/jobmanager/config")).slice(0, 20)) {
      await shows(page, row(page, key), value.split("\n")[0]);
    }
    await page.getByLabel(/^Only what differs on \S+ or /).press("Space");
    await row(page, "env.log.level").waitFor({ state: "detached" });
    assert.equal(await row(page, "high-availability.raft.id").getByText(/^(\S+): \1$/).count(), 2);
    await shows(page, row(page, "s3.secret-key"), "secrets are not compared");
    await screenshot(page, "jobmanager-differences");
    const leader = await until("a leader", async () => (await cluster.get("/registry")).leader);
    const follower = cluster.jobManagers.find((m) => m.id !== leader.member);
    const members = page.getByRole("navigation", { name: "Members" });
    await members.getByRole("link", { name: follower.id }).click();
    await page.getByRole("heading", { level: 1, name: "JobManager " + follower.id }).waitFor(); // it may lead by now
    await shows(page, row(page, "high-availability.raft.id"), follower.id);
    // What one has said is not shown as another one's that has not answered yet.
    await members.getByRole("link", { name: leader.member }).click();
    await page.getByRole("navigation", { name: "JobManager" }).getByRole("link", { name: "Goroutines" }).click();
    await shows(page, page.locator("pre"), "goroutine ");
    let answer;
    const held = new Promise((go) => { answer = go; });
    await page.route(/thread-dump/, async (route) => { await held; await route.continue(); });
    await members.getByRole("link", { name: follower.id }).click();
    await page.getByRole("heading", { level: 1, name: "JobManager " + follower.id }).waitFor();
    assert.equal(await page.locator("pre").innerText(), "");
    answer();
    await shows(page, page.locator("pre"), "goroutine ");
    await page.getByRole("navigation", { name: "JobManager" }).getByRole("link", { name: "Process" }).click();
    await shows(page, page.locator("figcaption").filter({ hasText: "Resident memory" }), "MiB");
  });
});

test("logs: what is added appears by itself", async () => {
  const { logs } = await cluster.get("/jobmanager/logs");
  const audited = "/jobs/" + "a1".repeat(16);
  await visit("jobmanager-log", "jobmanager/logs", async (page) => {
    const name = await until("a log", async () => logs.find((l) => l.name.endsWith(".log"))?.name);
    await page.getByRole("combobox", { name: "File" }).selectOption(name);
    await shows(page, page.locator("pre"), "level=INFO");
    assert.equal((await page.locator("pre").innerText()).includes(audited), false);
    await fetch(`${cluster.jobManagers[0].rest}/v1${audited}`, { method: "PATCH" }); // whose log is the first one, whoever leads
    await shows(page, page.locator("pre"), audited);
  });
});

test("logs: a file that begins anew is read from its beginning", async () => {
  const name = "mine.log";
  const file = await logFile(name);
  writeFileSync(file, "the old file\n".repeat(100));
  await visit("log-anew", "jobmanager/logs/" + name, async (page) => {
    await shows(page, page.locator("pre"), "the old file");
    writeFileSync(file, "the new file\n");
    await shows(page, page.locator("pre"), "was rotated ---\nthe new file");
    await page.getByRole("searchbox").fill("new");
    await page.getByLabel("Only matches").check();
    await page.getByLabel("Level").selectOption({ index: 2 });
    await page.reload();
    assert.equal(await page.getByRole("searchbox").inputValue(), "new");
    assert.ok(await page.getByLabel("Only matches").isChecked());
    assert.equal(await page.getByLabel("Level").evaluate((e) => e.selectedIndex), 2);
  });
});

test("logs: a large file has numbers, levels and a search, stays text, and is followed unless one reads elsewhere", async () => {
  const file = await logFile("large.log");
  const level = (n) => (n % 10_000 === 0 ? "ERROR" : n % 1000 === 0 ? "WARN" : "INFO");
  const line = (n) => `time=2026-01-02T03:04:05Z level=${level(n)} msg="line ${n} (level=ERROR) <img src=x onerror=window.hacked=1>"\n`;
  writeFileSync(file, Array.from({ length: 50_000 }, (_, i) => line(i + 1)).join(""));
  await visit("log-large", "jobmanager/logs/large.log", async (page) => {
    const lines = page.locator("pre > div");
    const button = (name) => page.getByRole("button", { name });
    const inView = (n) => page.waitForFunction((n) => {
      const box = document.querySelector("pre");
      const row = [...box.children].find((l) => l.textContent.includes(`line ${n} `));
      return row && row.offsetTop >= box.scrollTop && row.offsetTop < box.scrollTop + box.clientHeight;
    }, n);
    await inView(50_000);
    assert.match(await lines.last().getAttribute("data-line"), /^\+/, "only the end is read");
    await button("Read up to").click();
    await page.locator('[data-line="50000"]').filter({ hasText: "line 50000 " }).waitFor();
    appendFileSync(file, line(50_001).slice(0, 60));
    await inView(50_001);
    appendFileSync(file, line(50_001).slice(60) + line(50_002));
    await inView(50_002);
    assert.deepEqual((await lines.allTextContents()).slice(-3), [50_000, 50_001, 50_002].map((n) => line(n).trim()));

    await lines.last().selectText();
    await page.getByRole("button", { name: "Follow", exact: true }).click(); // A selection has paused it.
    await button("Following").waitFor();

    const search = page.getByRole("searchbox");
    await search.fill("2345 (");
    await inView(42_345);
    await search.press("Enter");
    await page.getByText("1 of 5 matching lines").waitFor();
    await inView(2345);
    appendFileSync(file, line(50_003));
    await page.getByRole("option", { name: "INFO and above (50003)" }).waitFor({ state: "attached" });
    await inView(2345);
    assert.equal(await page.locator("pre mark").innerText(), "2345 (");
    assert.ok((await lines.count()) < 1000, "all lines are drawn");
    await page.locator("pre").evaluate((box) => box.scrollTo(0, 0)); // earlier lines come, and those in view stay there
    await page.locator('[data-line="2000"].WARN').waitFor();
    await inView(2145);
    await screenshot(page, "log-search");

    await page.getByLabel("Only matches").check();
    await until("five lines", async () => (await lines.count()) === 5);
    await search.fill("");
    await page.getByLabel("Level").selectOption({ label: "WARN and above (50)" });
    await until("fifty lines", async () => (await lines.count()) === 50);
    assert.equal(await page.locator("pre .ERROR").count(), 5);
    await page.locator("pre").press("End");
    await inView(50_000);
    await page.setViewportSize({ width: 600, height: 900 });
    await inView(50_000);
    await button("Following").waitFor();
    assert.ok((await download(page, page.getByRole("link", { name: "Download" }))).equals(readFileSync(file)));
  });
});

test("JobManager: a profile of a standby, and of a TaskManager and a job's worker, with its file", async () => {
  const follower = cluster.jobManagers.find((m) => m.rest !== cluster.url);
  const [v] = (await cluster.get("/jobs/" + running)).vertices;
  const [{ "taskmanager-id": tm }] = (await cluster.get(`/jobs/${running}/vertices/${v.id}`)).subtasks;
  await visit("profiler", `jobmanagers/${follower.id}/profiler`, async (page) => {
    const file = async () => gunzipSync(await download(page, page.getByRole("button", { name: "Download" }))).toString("latin1");
    const take = async (type) => {
      await page.getByRole("combobox", { name: "Type" }).selectOption(type);
      await page.getByRole("button", { name: "Take a profile" }).click();
    };
    await take("CPU for 1 s");
    assert.match(await file(), /nanoseconds/);
    await page.goto(`${cluster.url}/#/taskmanagers/${encodeURIComponent(tm)}/profiler`);
    await page.getByRole("combobox", { name: "Process" }).waitFor();
    await take("Heap in use");
    assert.match(await file(), /inuse_space/);
    await page.getByRole("combobox", { name: "Process" }).selectOption(running);
    await page.getByRole("treeitem", { name: /^all: [\d.]+ [KM]iB, 100 %/ }).waitFor();
    assert.match(await file(), /\/program\b|flink-go\/api\/job/);
    const widest = page.getByRole("treeitem").nth(1);
    await page.getByLabel("Find a function").fill(await widest.innerText());
    await widest.and(page.locator(".match")).waitFor();
    await shows(page, page.locator(".found"), "iB, ");
  });
});

test("outage: a JobManager that hangs is said, and what is shown is old", async () => {
  const follower = cluster.jobManagers.find((m) => m.rest !== cluster.url);
  await visit("hangs", path(running), async (page) => {
    await page.locator(".graph .node").first().waitFor();
    // It has to know of the others by then.
    await page.waitForFunction(() => performance.getEntriesByType("resource").some((r) => r.name.endsWith("/registry/members") && r.responseStatus === 200));
    process.kill(follower.pid, "SIGSTOP");
    try {
      await page.getByText("no connection").waitFor();
      await page.getByText(/has not answered for 30 s. What is shown is from \d\d:/).first().waitFor();
      await page.locator("header").getByRole("link", { name: cluster.jobManagers.find((m) => m.rest === cluster.url).id }).waitFor();
      await screenshot(page, "hangs", { fullPage: true });
    } finally {
      process.kill(follower.pid, "SIGCONT");
    }
    await page.getByText("no connection").waitFor({ state: "detached" });
  }, { base: follower.rest });
});

test("behind a proxy: everything is below the path that it gives", async () => {
  const proxy = createServer((request, answer) => {
    if (!request.url.startsWith("/flink/")) {
      answer.writeHead(404).end();
      return;
    }
    const to = httpRequest(cluster.url + request.url.slice("/flink".length), { method: request.method }, (got) => {
      answer.writeHead(got.statusCode, got.headers);
      got.pipe(answer);
    });
    to.on("error", () => answer.destroy());
    request.pipe(to);
  });
  await new Promise((ready) => proxy.listen(0, "127.0.0.1", ready));
  try {
    await visit("proxy", path(running), async (page) => {
      await page.locator(".graph .node").first().waitFor();
    }, { base: `http://127.0.0.1:${proxy.address().port}/flink` });
  } finally {
    proxy.closeAllConnections();
    proxy.close();
  }
});

test("registry: who leads, every member, what is kept", async () => {
  const look = async (page) => {
    const members = async () => (await cluster.get("/registry/members")).members;
    const all = await members();
    assert.equal(all.length, 3);
    for (const { id, "rest-address": address } of all) {
      await shows(page, row(page, address), async () => ((await members()).find((m) => m.id === id).leader ? "leader" : "follower"), `${id} leads or follows`);
    }
    await shows(page, page.locator("p"), "3 of 3 voters can be reached: 1 more may fail.");
    await shows(page, page.locator(".tile").filter({ hasText: "Leader" }), async () => (await cluster.get("/registry")).leader.member);
    await shows(page, row(page, "checkpoints"), running);
  };
  await visit("registry", "jobmanager/registry", look);
  const { members } = await cluster.get("/registry/members");
  Object.assign(members.find((m) => !m.leader), { reached: false, problem: "it cannot write its log: no space left on device" });
  await visit("registry-problem", "jobmanager/registry", (page) => shows(page, page.locator(".notice"), "no space left"),
    { answers: { "registry/members": () => ({ members }) } });
  const follower = cluster.jobManagers.find((m) => m.rest !== cluster.url);
  await visit("registry-follower", "jobmanager/registry", async (page) => {
    await look(page);
    await shows(page, page.locator(".tile").filter({ hasText: "Answered by" }), follower.id);
  }, { base: follower.rest });
});

test("topics: the jobs that they join, as one graph, and who reads how far behind", async () => {
  const jobs = [await cluster.submit("-publish", "shop.orders", "-rate", "100")];
  const paid = `shop.paid <img src=x onerror="window.hacked=1">`; // a topic may be called so
  jobs.push(await cluster.submit("-subscribe", "shop.orders", "-publish", paid));
  jobs.push(await cluster.submit("-subscribe", paid));
  const topics = async () => (await cluster.get("/topics")).topics;
  await until("both topics are read", async () => {
    const all = await topics();
    return all.length === 2 && all.every((t) => t.subscribers.length === 1 && t.subscribers[0].connected === 1 && t.subscribers[0].epoch > 0);
  });
  await visit("topics", "topics", async (page) => {
    const graph = page.getByRole("group", { name: "Jobs and topics" });
    for (const id of jobs) {
      await graph.locator(`a[href="#/jobs/${id}"]`).filter({ hasText: "RUNNING" }).waitFor();
    }
    for (const t of await topics()) {
      const link = (name) => graph.getByRole("link", { name }); // A long name is followed by its shortened form.
      await link(`Topic ${t.name}, `).and(link(/, 1 of 1 subtask publishing$/)).waitFor();
      await row(page, t.delivery).getByRole("link", { name: t.subscribers[0]["job-name"] }).last().waitFor();
    }
    await until("no way is broken", async () => (await graph.locator("path.broken").count()) === 0);
    await graph.getByRole("link", { name: /^Topic shop.orders/ }).click();
    await shows(page, page.locator("code"), async () => {
      const { subtasks } = await cluster.get("/topics/shop.orders");
      return `${subtasks[0].host}:${subtasks[0].port}`;
    });
    await shows(page, row(page, "Card"), "string");
    await shows(page, row(page, "Card"), (await topics())[0].subscribers[0]["job-name"]);
    await shows(page, page.locator(".tile").filter({ hasText: "Subscribers connected" }), "2 of 2");
  });
  await visit("sql-start", "sql", async (page) => {
    for (const [button, column] of [["Insert an example", "throws"], ["shop.orders", "At"]]) {
      await page.getByRole("button", { name: button }).click();
      await page.getByRole("button", { name: "Run", exact: true }).click();
      await page.locator("th").getByText(column, { exact: true }).waitFor();
      await page.locator("td").first().waitFor();
      const query = (await page.getByRole("link", { name: "Open the job" }).getAttribute("href")).split("/").pop();
      await page.getByRole("button", { name: "Stop" }).click();
      await cluster.inState(query, "CANCELED");
    }
  });
  await until("the canceled query has left the topic", async () => {
    const { subscribers } = await cluster.get("/topics/shop.orders");
    return subscribers.length === 1 && subscribers[0].job === jobs[1];
  });
  const orders = await cluster.get("/topics/shop.orders");
  // Its name is longer than its job's, so the job's link is the smaller part of the cell.
  const reader = { ...orders.subscribers[0], name: `another name of ${orders.subscribers[0]["job-name"]}` };
  orders.subscribers = [
    { ...reader, lag: 420, reading: { fields: [], problems: ["field <b>Cart</b> is missing (nearest: Card)"] } },
    { ...reader, name: "older", job: jobs[2], connected: 0, lag: 7, reading: undefined },
  ];
  await visit("topic-problems", "topics/shop.orders", async (page) => {
    await shows(page, page.locator(".notice"), "in shop.orders, field <b>Cart</b> is missing");
    await shows(page, page.locator(".notice"), "not connected to shop.orders");
    await shows(page, page.locator(".tile"), "420 records");
    await shows(page, row(page, "Card"), "as older (unknown)");
  }, { answers: { topics: () => ({ topics: [orders] }), "topics/shop.orders": () => orders } });
  const owner = { job: running, "job-name": "<b>board</b>" };
  await visit("topic-services", "topics", async (page) => {
    await page.getByRole("link", { name: "Input bids" }).waitFor();
    await page.getByRole("link", { name: "View spent" }).waitFor();
    await shows(page, row(page, "spent"), "<b>board</b>");
  }, { answers: { topics: () => ({ topics: [] }), services: () => ({ inputs: [{ name: "bids", ...owner }], views: [{ name: "spent", ...owner }] }) } });
  await Promise.all(jobs.map((id) => cluster.cli("cancel", "-m", cluster.url, id)));
  await Promise.all(jobs.map((id) => cluster.inState(id, "CANCELED")));
});

test("submit: upload, plan, run, savepoint, stop", async () => {
  let job;
  await visit("submit", "submit", async (page) => {
    await page.getByLabel("Binary").setInputFiles(join(process.env.BIN, "program"));
    await page.getByRole("button", { name: "Upload" }).click();
    await page.getByLabel("Program arguments").fill('-rate "1 \\"0\\""');
    await page.getByRole("button", { name: "Show plan" }).click();
    await page.getByText(/invalid value "1 \\"0\\"" for flag -rate/).waitFor(); // as one argument
    await page.getByLabel("Program arguments").fill("-rate 100");
    await page.getByLabel("Configuration").fill("execution.checkpointing.interval: 2 s\n\n");
    await page.reload();
    assert.equal(await page.getByLabel("Program arguments").inputValue(), "-rate 100");
    assert.match(await page.getByLabel("Configuration").inputValue(), /interval: 2 s/);
    await page.getByRole("button", { name: "Show plan" }).click();
    await page.getByRole("group", { name: "Plan" }).locator(".node").filter({ hasText: "counts <img" }).waitFor();
    await page.getByText(/the job takes at least 2 slots, and the cluster has \d free/).waitFor();
    await screenshot(page, "submit-plan", { fullPage: true });
    const before = (await cluster.get("/jobs")).jobs.length;
    await page.getByRole("button", { name: "Submit", exact: true }).dblclick();
    await page.waitForURL(/#\/jobs\/[0-9a-f]{32}/);
    assert.equal((await cluster.get("/jobs")).jobs.length, before + 1, "a double click starts one job");
    job = page.url().split("/").pop();
    await cluster.inState(job, "RUNNING");
    assert.equal((await cluster.get(`/jobs/${job}/checkpoints/config`)).interval, 2000);
    await act(page, "Take a savepoint");
    await confirm(page, "Take savepoint");
    await page.getByText(/Savepoint: file:.*savepoint-/).waitFor();
    await act(page, "Stop with a savepoint");
    await dialog(page).getByLabel("Savepoint directory").fill(join(cluster.dir, "elsewhere"));
    await confirm(page, "Stop job");
    await cluster.inState(job, "FINISHED");
    await shows(page, page.locator("main .state"), "FINISHED");
    await page.reload();
    await page.getByText(/Latest savepoint .*elsewhere.*savepoint-/).waitFor();
  }, { expected: ["400"] });
});

test("versions: upgrade and roll back", async () => {
  const job = await cluster.submit("-rate", "100");
  await cluster.inState(job, "RUNNING");
  await visit("versions", path(job, "versions"), async (page) => {
    await page.getByLabel("New binary").setInputFiles(join(process.env.BIN, "program"));
    await page.getByRole("button", { name: "Upgrade", exact: true }).click();
    await page.getByText("The job was upgraded.").waitFor();
    await page.getByRole("button", { name: "Roll back to version 1" }).click();
    await confirm(page, "Roll back to version 1");
    await page.getByText("The job was rolled back.").waitFor();
    await page.getByRole("button", { name: "Roll back to version 2" }).waitFor();
    assert.equal((await cluster.get(`/jobs/${job}/versions`)).current.number, 1);
  });
  await cluster.cli("cancel", "-m", cluster.url, job);
});

const ticks = `CREATE TABLE ticks (sensor INT, reading INT) WITH ('connector' = 'datagen', 'rows-per-second' = '200',
  'fields.sensor.min' = '1', 'fields.sensor.max' = '3', 'fields.reading.min' = '1', 'fields.reading.max' = '99');
`;

async function writeScript(page, text) {
  await page.getByRole("textbox", { name: "Script" }).focus();
  await page.keyboard.press("Control+a");
  await page.keyboard.insertText(text);
}

test("sql: marks, completion, the plan and a live result whose cells stay text", async () => {
  await visit("sql", "sql", async (page) => {
    const result = page.getByRole("region", { name: "Result" });
    await writeScript(page, ticks + "SELECT sensro FROM ticks");
    await page.getByText("did you mean sensor?").waitFor();
    assert.equal(await page.locator(".cm-lintRange-error").innerText(), "sensro");
    await shows(page, page.getByRole("region", { name: "Tables" }), "reading INT");
    await page.getByRole("button", { name: "Run" }).click();
    await shows(page, result.getByRole("alert"), "3:8: unknown column sensro");
    await screenshot(page, "sql-mistake");

    const markup = "<img src=x onerror=window.hacked=1>";
    await writeScript(page, `${ticks}SELECT sensor, COUNT(*) AS n, '${markup}' AS note, CAST(NULL AS INT) AS nothing\nFROM ticks GROUP BY `);
    await page.keyboard.type("sen");
    await page.getByRole("option", { name: "sensor" }).waitFor();
    await screenshot(page, "sql-completion");
    await page.getByRole("option", { name: "sensor" }).click();
    await page.getByRole("button", { name: "Show plan" }).click();
    await shows(page, page.getByRole("region", { name: "Plan" }), "ticks");
    await screenshot(page, "sql-plan");

    await page.getByRole("textbox", { name: "Script" }).press("Control+Enter");
    await result.getByText("3 rows so far").waitFor();
    await until("the counts grow", async () => Number(await result.locator("td").nth(1).innerText()) > 100);
    assert.equal(await result.getByRole("cell", { name: markup }).count(), 3);
    const job = (await result.getByRole("link").getAttribute("href")).split("/").pop();
    const lost = result.getByText("Trying again");
    const connect = async (online) => {
      await page.context().setOffline(!online);
      await lost.waitFor({ state: online ? "hidden" : "visible" });
    };
    await connect(false);
    await connect(true);
    const statuses = [503, 504];
    await page.route(/\/result\//, (route) => route.fulfill({ status: statuses.shift() }), { times: 2 });
    await until("a proxy's errors are outlasted", () => statuses.length === 0);
    await lost.waitFor({ state: "hidden" });
    await result.getByText("3 rows so far").waitFor();
    await connect(false);
    await page.getByRole("button", { name: "Stop" }).click();
    await result.getByText(/Stopped with \d rows/).waitFor();
    await page.context().setOffline(false);
    await cluster.inState(job, "CANCELED");
  }, { expected: ["400", "504", "ERR_INTERNET_DISCONNECTED"] });
});

test("sql: a double click on Run submits one job, a further click asks, and an outage repeats nothing", async () => {
  const name = "twice";
  const jobs = async () => (await cluster.get("/jobs/overview")).jobs.filter((j) => j.name === "insert-into_" + name);
  await visit("sql-twice", "sql", async (page) => {
    let statements = 0;
    let release;
    const clicked = new Promise((resolve) => (release = resolve));
    await page.route(/\/statements$/, async (route) => (statements++, await clicked, route.continue()));
    await writeScript(page, `${ticks}CREATE TABLE ${name} (n INT) WITH ('connector' = 'blackhole');
INSERT INTO ${name} SELECT sensor FROM ticks`);
    const run = page.getByRole("button", { name: "Run", exact: true });
    await run.click();
    await until("the statement is sent", () => statements === 1);
    await run.click();
    release();
    await page.getByText("The job was submitted").waitFor();
    const asks = async (words) => {
      await run.click();
      await dialog(page).getByText(`This statement ${words} already submitted a job`).waitFor();
      await confirm(page, "Go back");
    };
    await asks("has");
    await page.getByRole("textbox", { name: "Script" }).press("ArrowLeft");
    await asks("has");
    await page.reload();
    await asks("has");
    await writeScript(page, `SELECT ';';\ninsert into ${name} /* ; */ SELECT sensor\nFROM ticks; -- again\n`);
    await asks("has");
    assert.equal(statements, 1);

    const result = page.getByRole("region", { name: "Result" });
    await page.route(/\/statements$/, (route) => (statements++, route.fulfill({ status: 504 })), { times: 1 });
    await writeScript(page, "INSERT INTO nowhere VALUES (1)");
    await run.click();
    await shows(page, result.getByRole("alert"), "(HTTP 504). The statement may have started a job");
    await asks("may have");
    assert.equal(statements, 2);

    await page.route(/\/result\//, (route) => route.fulfill({ status: 502, body: "<html>" }));
    await writeScript(page, "SHOW TABLES");
    await run.click();
    await result.getByText(/\(HTTP 502\)\. Trying again for \d+ s/).waitFor();
    await page.clock.setFixedTime(Date.now() + 61_000);
    await shows(page, result.getByRole("alert"), "Gave up after 60 s. The statement may have started a job");
    assert.equal(statements, 3);
  }, { expected: ["502", "504"] });
  assert.equal((await jobs()).length, 1);
  await cluster.cli("cancel", "-m", cluster.url, (await jobs())[0].jid);
});

test("sql: Run asks before it repeats a CREATE TABLE AS, also when the tab's storage is full", async () => {
  await visit("sql-full", "sql", async (page) => {
    await page.evaluate(() => {
      for (let size = 1 << 24, filler = ""; size > 0; size >>= 1) {
        try {
          sessionStorage.setItem("filler", filler + "x".repeat(size));
          filler += "x".repeat(size);
        } catch {} // Half as much may still fit.
      }
    });
    let statements = 0;
    await page.route(/\/statements$/, (route) => (statements++, route.fulfill({ status: 504 })));
    const run = page.getByRole("button", { name: "Run", exact: true });
    const defines = "CREATE TABLE t (a INT, b AS a + 1) COMMENT ' AS ' WITH ('connector' = 'blackhole')";
    const writes = "create table t with ('connector' = 'blackhole') as select 1";
    for (const [i, script] of [defines, defines, writes].entries()) {
      await writeScript(page, script);
      await run.click();
      await until("the statement is sent", () => statements === i + 1);
      await shows(page, page.getByRole("region", { name: "Result" }).getByRole("alert"), "(HTTP 504)");
    }
    await run.click();
    await dialog(page).getByText("This statement may have already submitted a job").waitFor();
    await confirm(page, "Go back");
    assert.equal(statements, 3);
  }, { expected: ["504"] });
});

test("sql: a job shows its script, and is upgraded after a report on its state", async () => {
  const script = (aggregates, secret) => `${ticks}CREATE TABLE totals (sensor INT, n BIGINT) WITH ('connector' = 'blackhole');
CREATE TABLE unused (a INT) WITH ('connector' = 'jdbc', 'password' = '${secret}');
INSERT INTO totals SELECT sensor, ${aggregates} FROM ticks GROUP BY sensor;`;
  const job = /[0-9a-f]{32}/.exec(await cluster.cli("sql", "-m", cluster.url, "-d", "-e", script("COUNT(*)", "hunter2")))[0];
  await cluster.inState(job, "RUNNING");
  await visit("sql-script", path(job, "script"), (page) => shows(page, page.locator("pre"), script("COUNT(*)", "******")));
  await visit("sql-upgrade", path(job), async (page) => {
    await page.getByRole("link", { name: "Script" }).click();
    await page.getByRole("link", { name: "Edit and upgrade" }).click();
    const check = page.getByRole("button", { name: "Check state" });
    await page.getByRole("textbox", { name: "Script" }).waitFor();
    await check.click();
    await page.getByText("in place of a secret").waitFor();

    const edited = script("COUNT(*) + MAX(reading)", "${env:PASSWORD}");
    await writeScript(page, edited);
    await page.getByText("in place of a secret").waitFor({ state: "hidden" });
    await check.click();
    await shows(page, row(page, "COUNT"), "kept");
    await shows(page, row(page, "MAX"), "empty");
    await page.getByText("gives an incomplete result").waitFor();
    const upgrade = page.getByRole("button", { name: "Upgrade", exact: true });
    assert.ok(await upgrade.isDisabled());
    await page.getByLabel("Allow state to start empty").check();
    await screenshot(page, "sql-report", { fullPage: true });
    await upgrade.click();
    await page.getByText("The job was upgraded.").waitFor();
    assert.equal((await cluster.get(`/jobs/${job}/script`)).script, edited);

    await page.goto(`${cluster.url}/#/${path(job, "configuration")}`);
    await page.getByRole("link", { name: "Script", exact: true }).waitFor();
    await page.getByRole("heading", { name: "Settings of the job" }).waitFor();
    assert.equal(await page.locator("code.argument").count(), 0);
  }, { expected: ["400"] });
  await cluster.cli("rescale", "-m", cluster.url, job, "-p", "2");
  await visit("sql-rescales", path(job, "rescales"), (page) => shows(page, row(page, "grow"), "1 → 2 ticks (source"));
  await cluster.cli("cancel", "-m", cluster.url, job);
});

test("tables: their graph, a definition and rows, all as text; and the boxes and the name of a SQL job", async () => {
  const [name, note] = ["<img src=x onerror=window.hacked=1>", "</pre><b>a note that is long enough to wrap</b> ".repeat(3)];
  const ddl = `CREATE MATERIALIZED TABLE \`${name}\` WITH ('connector' = 'blackhole') AS SELECT SUM(n) AS n FROM sensors`;
  await cluster.cli("sql", "-m", cluster.url, "-e", `${ticks}CREATE MATERIALIZED TABLE sensors AS
SELECT sensor, COUNT(*) AS n, TIMESTAMP '2026-01-02 03:04:05.678' AS seen, '${note}' AS note FROM ticks GROUP BY sensor; ${ddl}`);
  await visit("tables", "tables", async (page) => {
    const graph = page.getByRole("group", { name: "Tables and what they read" });
    await graph.getByRole("link", { name: /^sensors/ }).filter({ hasText: /lag [\d.]+ m?s.*3 rows · [\d.]+ (Ki)?B/ }).waitFor();
    await graph.getByRole("link", { name }).click();
    await shows(page, drawer(page).locator("pre"), ddl);
    await drawer(page).getByRole("link", { name: "sensors" }).click();
    await drawer(page).getByRole("link", { name: "job" }).click();
    for (const title of [/^ticks$/, /^(Global)?GroupAggregate\b/, /^sensors$/]) {
      await page.getByRole("group", { name: "Job graph" }).locator("text").filter({ hasText: title }).first().waitFor();
    }
    await page.goBack();
    await page.getByText("How to connect").waitFor();
    await pane(page, "Rows");
    await drawer(page).getByRole("status").filter({ hasText: "3 rows" }).waitFor();
    assert.equal(await drawer(page).getByRole("cell", { name: note }).count(), 3);
    assert.equal(await drawer(page).getByText("2026-01-02 03:04:05.678").first().evaluate((e) => e.getClientRects().length), 1);
  });
  assert.ok(!(await cluster.get("/jobs/overview")).jobs.some((j) => j.name === "SELECT * FROM `sensors` LIMIT 100"));
  await cluster.cli("sql", "-m", cluster.url, "-e", `DROP MATERIALIZED TABLE \`${name}\`; DROP MATERIALIZED TABLE sensors`);
});

test("rescaling: charts, arguments, a new parallelism and the autoscaler", async () => {
  const program = join(process.env.BIN, "program");
  const said = await cluster.cli("run", "-m", cluster.url, "-d", "-p", "2", "-D", "job.autoscaler.enabled=true", program, "-scalable");
  const [id] = /[0-9a-f]{32}/.exec(said);
  await cluster.inState(id, "RUNNING");
  await visit("job-rescaled", path(id), async (page) => {
    await page.locator("figcaption").filter({ hasText: /Records per second\s*in [\d.]+ k/ }).waitFor();
    await page.getByText("Autoscaler: it waits").click();
    await page.getByText("It has made no decision yet.").waitFor();
    await page.getByRole("link", { name: "Cluster" }).click();
    const slots = page.locator(".slot").filter({ has: page.locator(`.subtask[href*="${id}"]`) });
    await until("two slots on the map", async () => (await slots.count()) === 2);
    await page.locator(".tenant").filter({ has: page.locator(`a[href$="${id}"]`) }).getByRole("button", { name: /^Rescale/ }).click();
    await dialog(page).getByLabel("New parallelism").fill("1");
    await page.keyboard.press("Enter");
    await page.getByText(/^Job shown .* runs with parallelism 1/).waitFor();
    await until("one slot on the map", async () => (await slots.count()) === 1);
  });
  await visit("vertex-rescaled", path(id), async (page) => {
    await page.locator(".graph .node").last().click();
    await page.getByLabel("Upper bound").fill("2");
    await page.getByRole("button", { name: "Apply" }).click();
    await page.getByText("The vertex is rescaled.").waitFor();
    await page.getByText("parallelism 2, max parallelism").waitFor();
    await page.getByRole("link", { name: "Latest change" }).click();
    await shows(page, row(page, "shrink"), "2 → 1");
    const { changes, rescales } = await cluster.get(`/jobs/${id}/changes`);
    await shows(page, page.locator(".tile").filter({ hasText: "Rescales in all" }), String(rescales));
    await shows(page, page.locator(".tile").filter({ hasText: "Succeeded" }), `${changes.length} of ${changes.length}`);
    await row(page, "Median").waitFor();
    const sample = (timestamp, rate, busy) => ({ timestamp, "records-in": rate, busy });
    const last = { ...changes[0], number: 9, "start-time": Date.now() + 60_000, "end-time": Date.now() + 61_000 };
    const samples = [sample(last["start-time"] - 1000, 100, 1), sample(last["end-time"] + 9000, 180, 0.6)];
    await page.route(/\/changes$/, (route) => route.fulfill({ json: { changes: [last, ...changes], rescales } }));
    await page.route(/\/history$/, (route) => route.fulfill({ json: { samples } }));
    await page.reload();
    await shows(page, page.getByRole("cell"), "100 → 180 records/s\n100 % → 60 % busy");
    await screenshot(page, "rescales", { fullPage: true });
    await page.unrouteAll();
    await page.getByRole("link", { name: "Timeline", exact: true }).click();
    // The source has one subtask now, and its timeline still shows both.
    await page.getByRole("img", { name: /^Timeline of numbers/ }).getByText("Subtask 1", { exact: true }).waitFor();
  });
  await visit("job-configuration", path(id) + "/configuration", async (page) => {
    await shows(page, row(page, "job.autoscaler.enabled"), "true");
    await page.locator("code.argument", { hasText: "-scalable" }).waitFor();
  });
  await cluster.cli("cancel", "-m", cluster.url, id);
});

test("cancel asks first, also by keyboard", async () => {
  const job = await cluster.submit("-rate", "10");
  await cluster.inState(job, "RUNNING");
  await visit("cancel", path(job), async (page) => {
    const sent = [];
    page.on("request", (r) => r.method() === "PATCH" && sent.push(r.url()));
    const actions = page.getByRole("button", { name: "Actions" });
    await actions.focus();
    for (const key of ["Enter", "ArrowUp", "Enter"]) {
      await page.keyboard.press(key);
    }
    await page.getByRole("dialog", { name: /^Cancel shown/ }).waitFor();
    assert.deepEqual(await faults(page), [], "axe, a dialog");
    await page.keyboard.press("Enter");
    await dialog(page).waitFor({ state: "detached" });
    assert.deepEqual(sent, [], "a second Enter cancels");
    assert.ok(await actions.evaluate((e) => e === document.activeElement), "the focus returns to the menu");
    await act(page, "Cancel");
    await confirm(page, "Cancel job");
    await cluster.inState(job, "CANCELED");
    await shows(page, page.locator("main .row .state"), "CANCELED");
  });
});

test("keyboard: to the content, through the graph, into a vertex", async () => {
  await visit("keyboard", path(running), async (page) => {
    await page.locator(".graph .node").first().waitFor();
    await page.keyboard.press("Tab");
    assert.equal(await page.evaluate(() => document.activeElement.textContent), "Skip to content");
    await page.keyboard.press("Enter");
    assert.equal(await page.evaluate(() => document.activeElement.id), "main");
    const reached = async () => page.evaluate(() => document.activeElement.getAttribute("href") ?? "");
    for (let i = 0; i < 40 && !(await reached()).includes("/vertices/"); i++) {
      await page.keyboard.press("Tab");
    }
    assert.match(await reached(), /\/vertices\//);
    await page.keyboard.press("Enter");
    await page.waitForURL(/\/vertices\//);
  });
});

test("a link of another site leads to its page if one is signed in, until one signs out", async () => {
  const guarded = new Cluster();
  const context = await browser.newContext();
  const elsewhere = createServer((_, answer) => answer.writeHead(200, { "Content-Type": "text/html" }).end(`<a href="${guarded.url}/#/taskmanagers">a link</a>`));
  try {
    await guarded.start("rest.auth.type: token", "security.insecure: true");
    await new Promise((ready) => elsewhere.listen(0, ready));
    const page = await context.newPage();
    page.setDefaultTimeout(patience);
    const link = `http://localhost:${elsewhere.address().port}/`;
    await page.goto(link);
    await page.getByRole("link").click();
    await page.getByLabel("token").fill(token);
    await page.getByRole("button", { name: "Sign in" }).click();
    await page.getByRole("heading", { level: 1, name: "Overview" }).waitFor();
    await page.getByRole("alert").filter({ hasText: "open to everybody" }).waitFor(); // the dashboard warns about the setting
    await page.goto(link);
    await page.getByRole("link").click();
    await page.getByRole("heading", { level: 1, name: "Cluster" }).waitFor();
    await page.route(/\/jars$/, (route) => route.fulfill({ json: { files: [{ id: "p", name: "p", uploaded: 1 }] } }));
    await page.getByRole("link", { name: "Submit new job" }).click();
    await page.getByRole("button", { name: "Options" }).click();
    await page.getByLabel("Program arguments").fill("hunter2");
    const other = await context.newPage();
    other.setDefaultTimeout(patience);
    await other.goto(guarded.url + "/#/sql");
    await writeScript(other, "SELECT 'hunter2'");
    const keeps = (tab) => tab.evaluate(() => JSON.stringify([sessionStorage, localStorage]).includes("hunter2"));
    await until("both tabs keep what was typed", async () => (await keeps(page)) && keeps(other));
    await page.getByRole("button", { name: "Sign out" }).click();
    for (const tab of [page, other]) {
      await tab.getByLabel("token").waitFor();
      assert.equal(await keeps(tab), false, "what was typed outlives the sign-out");
    }
    assert.deepEqual(await context.cookies(), []);
  } finally {
    await context.close();
    elsewhere.close();
    await guarded.stop();
  }
});

test("what does not exist is said, not shown as empty", async () => {
  const none = "0".repeat(32);
  await visit("no-job", path(none), async (page) => {
    await shows(page, page.getByRole("alert"), none);
  }, { expected: ["404"] });
});
