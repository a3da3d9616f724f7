// Current problems, each with its cause and its next steps.
import { useContext, useState } from "preact/hooks";

import { actionOfStep, silence, titleOf, unsilence } from "../actions/action";
import { ActionButton } from "../actions/button";
import { Silences } from "../api/alerts";
import { url } from "../api/client";
import { anyChange } from "../api/live";
import { useResource } from "../api/resource";
import type { NextStep, Page, Problem } from "../api/types";
import { integer, plural } from "../lib/format";
import { covers, matchersFor, matchersText } from "../lib/silence";
import { Command } from "./command";
import { Card } from "./layout";
import { Mark, statusLabel, toneOf } from "./status";
import { Age, HostLink, LastOutputLink, Remaining, ServiceLinks, SubjectLink } from "./values";

const SHOWN_AT_FIRST = 6;
const SERVICES_SHOWN = 20;
const NOTES_SHOWN = 5;

function StepCommand({ step: { label, command, needs, do_first: doFirst } }: { step: NextStep }) {
  const intro = `${label}${needs ? ` (needs ${needs})` : ""}:${doFirst ? ` ${doFirst}, then` : ""}`;
  return <Command intro={intro} command={command} />;
}

function SilenceButton({ problem }: { problem: Problem }) {
  const silences = useContext(Silences);
  if (!silences || !problem.alert) return null;
  const active = silences.find((one) => covers(one, problem));
  if (active) {
    return (
      <>
        <span class="tag">Silenced, <Remaining until={active.until} /></span>
        <ActionButton action={unsilence(active)} look="small" name={`Unsilence ${matchersText(active)}`} />
      </>
    );
  }
  const matchers = matchersFor(problem);
  return <ActionButton action={silence(matchers)} look="small" name={`Silence ${matchersText(matchers)}`} />;
}

// In the order of `status`, so that the safest comes first.
function NextSteps({ problem, linksOutput }: { problem: Problem; linksOutput: boolean }) {
  const { service, index, next } = problem;
  return (
    <div class="next">
      {linksOutput && index !== null && <LastOutputLink service={service} index={index} />}
      {next.map((step) => {
        if (!step.path || step.needs) return <StepCommand key={step.label + step.command} step={step} />;
        const action = actionOfStep(step, step.path);
        const name = action.title?.startsWith(action.verb) === false
          ? `${action.verb}: ${action.title}`
          : titleOf(action);
        return <ActionButton key={name} action={action} look="small" name={name} />;
      })}
      <SilenceButton problem={problem} />
    </div>
  );
}

function ProblemRow({ problem, linksOutput }: { problem: Problem; linksOutput: boolean }) {
  const { kind, severity, service, host, since, text, count, services, notes } = problem;
  return (
    <li class={problem.caused_by ? "effect" : undefined}>
      <Mark tone={toneOf(severity)} name={statusLabel(severity)} />
      <span class="subject">
        <SubjectLink of={problem} />
        {service && host && <span class="muted"> on <HostLink host={host} /></span>}
      </span>
      <div class="text">
        {/* The text of the kind `crashing` has the count. */}
        <p>{text} {count > 1 && kind !== "crashing" && <span class="tag">{integer(count)} crashes</span>}</p>
        {services.length > 0 && (
          <p>
            <span class="muted">Affects</span> <ServiceLinks services={services.slice(0, SERVICES_SHOWN)} />
            {services.length > SERVICES_SHOWN && ` and ${integer(services.length - SERVICES_SHOWN)} more`}
          </p>
        )}
        {notes.slice(0, NOTES_SHOWN).map((note) => <p key={note} class="muted">{note}</p>)}
        {notes.length > NOTES_SHOWN && (
          <details class="muted">
            <summary>{plural(notes.length - NOTES_SHOWN, "more note")}</summary>
            {notes.slice(NOTES_SHOWN).map((note) => <p key={note}>{note}</p>)}
          </details>
        )}
        <NextSteps problem={problem} linksOutput={linksOutput} />
      </div>
      <span class="age muted">{since && <>for <Age of={since} /></>}</span>
    </li>
  );
}

interface ListProps {
  problems: Problem[];
  total: number;
  /** False on the page that shows the output. */
  linksOutput?: boolean;
}

export function ProblemList({ problems, total, linksOutput = true }: ListProps) {
  const [expanded, setExpanded] = useState(false);
  if (total === 0) return null;
  const shown = expanded ? problems : problems.slice(0, SHOWN_AT_FIRST);
  return (
    <Card title={plural(total, "current problem")} tone={toneOf(problems[0]?.severity ?? "warning")}>
      <ul class="problems">
        {shown.map((problem) => <ProblemRow key={problem.id} problem={problem} linksOutput={linksOutput} />)}
      </ul>
      {total > SHOWN_AT_FIRST && (
        <div class="card-footer">
          <span>The {shown.length} most severe of {integer(total)}</span>
          <button aria-expanded={expanded} onClick={() => setExpanded(!expanded)}>
            {expanded ? "Show fewer" : "Show more"}
          </button>
        </div>
      )}
    </Card>
  );
}

/** A host's problem has notes and steps for all of its services. A note starts with its service or instance. */
function narrowedTo(service: string, problem: Problem): Problem {
  const concerns = (name?: string) => name === undefined || name === service;
  return {
    ...problem,
    notes: problem.notes.filter((note) => concerns(/^([^\s/:]+)[/:]/.exec(note)?.[1])),
    next: problem.next.filter(({ path }) => concerns(/^services\/([^/]+)/.exec(path ?? "")?.[1])),
  };
}

/** With `index`, the problems of that instance and of its host. */
export function ProblemsOf({ service, host, index }: { service?: string; host?: string; index?: number }) {
  const { data } = useResource<Page<"problems", Problem>>(
    url("problems", { service, host, limit: 50 }), { on: anyChange });
  if (!data) return null;
  const problems = service ? data.problems.map((problem) => narrowedTo(service, problem)) : data.problems;
  if (index === undefined) return <ProblemList problems={problems} total={data.total} />;
  const own = problems.filter((problem) => (problem.index ?? index) === index);
  return <ProblemList problems={own} total={own.length} linksOutput={false} />;
}
