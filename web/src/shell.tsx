// The frame around all pages: navigation, the state of the connection, and the choice of the page.
import { useEffect, useLayoutEffect } from "preact/hooks";

import { dialog } from "./actions/action";
import { OperationCards } from "./actions/cards";
import { ActionDialog } from "./actions/dialog";
import { Silences, useSilences } from "./api/alerts";
import { logOut } from "./api/client";
import { connection, followCluster } from "./api/live";
import { type Resource, useResource } from "./api/resource";
import type { Overview, Session } from "./api/types";
import { Icon } from "./components/icon";
import { Callout, Empty, Loaded, PageHeader } from "./components/layout";
import { toneOf } from "./components/status";
import { synchronizeClock } from "./lib/clock";
import { integer, timeOfDay } from "./lib/format";
import { href, route } from "./lib/route";
import { useStore } from "./lib/store";
import { theme, toggleTheme } from "./lib/theme";
import { DependenciesPage } from "./pages/dependencies";
import { HostPage, HostsPage } from "./pages/hosts";
import { InstancePage } from "./pages/instance";
import { OverviewPage } from "./pages/overview";
import { ServicePage } from "./pages/service";
import { ServiceLogsPage } from "./pages/service_logs";
import { TimelinePage } from "./pages/timeline";

const SECTIONS = [["", "Overview"], ["hosts", "Hosts"], ["dependencies", "Dependencies"], ["timeline", "Timeline"]];
const CONNECTION_LOOKS = {
  connecting: { tone: "busy", text: "Connecting" },
  live: { tone: "good", text: "Live" },
  lost: { tone: "bad", text: "Offline" },
};

function pageFor([section, name, index]: string[], overview: Resource<Overview>) {
  if (!section) return <Loaded from={overview}>{(data) => <OverviewPage overview={data} />}</Loaded>;
  if (section === "services" && name && !index) return <ServicePage name={name} />;
  if (section === "services" && name && index === "logs") return <ServiceLogsPage name={name} />;
  if (section === "services" && name && /^\d+$/.test(index ?? "")) {
    return <InstancePage service={name} index={Number(index)} />;
  }
  if (section === "hosts") return name ? <HostPage name={name} /> : <HostsPage />;
  if (section === "dependencies") return <DependenciesPage />;
  if (section === "timeline") return <TimelinePage />;
  return <><PageHeader title="Page not found" /><Empty><a href={href()}>Go to the overview</a></Empty></>;
}

function focusPage(): void {
  document.querySelector("main")?.focus({ preventScroll: true });
}

function focusSearchOnSlash(event: KeyboardEvent): void {
  const typing = event.target instanceof Element && event.target.closest("input:not([type=checkbox]), select, dialog");
  const search = document.querySelector<HTMLInputElement>("input[type=search]");
  if (event.key !== "/" || event.ctrlKey || event.metaKey || typing || !search) return;
  event.preventDefault();
  search.select();
  search.focus();
}

function ProblemCount({ overview: { problems, problem_count: count } }: { overview: Overview }) {
  const worst = problems[0]?.severity;
  return worst ? <span class={`count ${toneOf(worst)}`}>{integer(count)}<span class="hidden"> open</span></span> : null;
}

function TopBar({ session, section, overview }: { session: Session; section: string; overview?: Overview }) {
  const { tone, text } = CONNECTION_LOOKS[useStore(connection).state];
  const dark = useStore(theme) === "dark";
  const themeLabel = dark ? "Use the light theme" : "Use the dark theme";
  return (
    <header class="top-bar">
      <button class="skip" onClick={focusPage}>Skip to content</button>
      <a class="brand" href={href()}>
        <img src="icon.svg" alt="" width={18} height={18} />
        <span class="optional muted">clusterctl</span> {session.cluster}
      </a>
      <nav aria-label="Sections">
        {SECTIONS.map(([path = "", name]) => (
          <a key={path} href={href(path)} aria-current={path === section ? "page" : undefined}>
            {name}
            {!path && overview && <ProblemCount overview={overview} />}
          </a>
        ))}
      </nav>
      <div class="account">
        <span class={`connection ${tone}`}>{text}</span>
        <span class="optional muted">{session.name}{session.role === "read" && " (read-only)"}</span>
        <button class="plain" aria-label={themeLabel} title={themeLabel} onClick={toggleTheme}>
          <Icon name={dark ? "sun" : "moon"} />
        </button>
        <button class="plain" aria-label="Log out" title="Log out" onClick={() => void logOut()}>
          <Icon name="logout" />
        </button>
      </div>
    </header>
  );
}

export function Shell({ session }: { session: Session }) {
  const { path } = useStore(route);
  const link = useStore(connection);
  const overview = useResource<Overview>("overview", { on: ({ type }) => type !== "operation", everyMs: 30_000 });
  const silences = useSilences(overview.data?.sends_alerts ?? false);
  const pageKey = path.join("/");

  useLayoutEffect(followCluster, []);
  useEffect(() => {
    addEventListener("keydown", focusSearchOnSlash);
    return () => removeEventListener("keydown", focusSearchOnSlash);
  }, []);
  useEffect(() => {
    if (overview.data) synchronizeClock(overview.data.now);
  }, [overview.data]);
  useLayoutEffect(() => {
    dialog.set(null);
    scrollTo(0, 0);
    focusPage();
  }, [pageKey]);

  return (
    <>
      <TopBar session={session} section={path[0] === "services" ? "" : path[0] ?? ""} overview={overview.data} />
      <main tabIndex={-1} class={link.state === "lost" ? "stale" : undefined}>
        <div role="alert" class="connection-alert">
          {link.state === "lost" && (
            <Callout tone="bad">
              <strong>The connection to the master is lost.</strong> This page shows the state
              of {timeOfDay(link.lastHeard)}. Reconnecting…
            </Callout>
          )}
        </div>
        <Silences.Provider key={pageKey} value={silences}>{pageFor(path, overview)}</Silences.Provider>
        <div class="operations"><OperationCards /></div>
      </main>
      <ActionDialog />
    </>
  );
}
