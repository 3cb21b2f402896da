// What a tab keeps in sessionStorage may be secret, so it ends with a sign-out in any tab.
const key = "signed out";
const latest = () => localStorage.getItem(key) ?? "never";
const isStale = () => sessionStorage.getItem(key) !== latest();

// What does not fit into the storage lasts until the page is loaded again.
const overflow = new Map<string, string>();

export const recall = (name: string) => overflow.get(name) ?? sessionStorage.getItem(name);

export function keep(name: string, value: string) {
  try {
    sessionStorage.setItem(name, value);
    overflow.delete(name);
  } catch {
    overflow.set(name, value);
  }
}

// clear also covers what the page writes before it is gone.
function clear() {
  overflow.clear();
  sessionStorage.clear();
  window.addEventListener("pagehide", () => sessionStorage.clear());
}

export function forget() {
  clear();
  localStorage.setItem(key, String(Date.now()));
}

// signOut ends the session before it tells the other tabs, or they would reload into half a dashboard.
export async function signOut(e: SubmitEvent) {
  const form = e.currentTarget as HTMLFormElement;
  e.preventDefault();
  clear();
  await fetch(form.action, { method: "POST", redirect: "manual", signal: AbortSignal.timeout(3000) }).catch(() => {});
  forget();
  form.submit(); // leads to the sign-in page, or shows why not
}

export function followSignOuts() {
  if (isStale()) { // the tab was closed or elsewhere at the time
    sessionStorage.clear();
    sessionStorage.setItem(key, latest());
  }
  const leave = () => isStale() && (clear(), location.reload());
  window.addEventListener("storage", (e) => e.key === key && leave());
  window.addEventListener("pageshow", (e) => e.persisted && leave());
}
