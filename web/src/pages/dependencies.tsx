import { useMemo, useState } from "preact/hooks";

import { anyChange } from "../api/live";
import { useResource } from "../api/resource";
import type { DependencyNode } from "../api/types";
import { Search } from "../components/controls";
import { Card, Empty, Loaded, PageHeader } from "../components/layout";
import { LinkTable } from "../components/links";
import { Status, statusLabel, toneOf } from "../components/status";
import { integer } from "../lib/format";
import { drawGraph, NODE_SIZE, relatives } from "../lib/graph";
import { href, useParameter } from "../lib/route";

const MAX_NODES = 150; // a larger graph is unreadable, and its layout blocks the page

const sizeStyle = ({ width, height }: typeof NODE_SIZE) => ({ width: `${width}px`, height: `${height}px` });

function ServiceNode({ node: { service, health, depends_on } }: { node: DependencyNode }) {
  const dependencies = depends_on.length ? `, depends on ${depends_on.join(", ")}` : "";
  return (
    <a class={`node ${toneOf(health)}`} href={href("services", service)} style={sizeStyle(NODE_SIZE)}
      title={service} aria-label={`${service} ${statusLabel(health)}${dependencies}`}>
      <span class="name">{service}</span> <Status of={health} />
    </a>
  );
}

function GraphView({ nodes }: { nodes: DependencyNode[] }) {
  const shape = JSON.stringify(nodes.map(({ service, depends_on }) => [service, depends_on]));
  const { width, height, corners, edges } = useMemo(() => drawGraph(nodes), [shape]);
  const [active, setActive] = useState("");
  const onChange = (from: string, to: string) => nodes.find(({ service }) => service === from)?.on_change[to] ?? "none";
  return (
    <div class="scroll canvas">
      <div class="graph" style={sizeStyle({ width, height })}>
        <svg width={width} height={height} aria-hidden="true">
          <marker id="arrow" viewBox="0 0 8 8" refX="8" refY="4" markerWidth="8" markerHeight="8"
            markerUnits="userSpaceOnUse" orient="auto">
            <path d="M0 0L8 4L0 8z" />
          </marker>
          {edges.map(({ from, to, path, middle }) => (
            <g key={`${from} ${to}`} class={active === from || active === to ? "edge active" : "edge"}>
              <path d={path} marker-end="url(#arrow)" />
              {onChange(from, to) !== "none" && <text x={middle.x} y={middle.y}>{onChange(from, to)}</text>}
            </g>
          ))}
        </svg>
        {nodes.map((node) => {
          const { x, y } = corners.get(node.service) ?? { x: 0, y: 0 };
          const activate = () => setActive(node.service);
          return (
            <div key={node.service} style={{ left: `${x}px`, top: `${y}px` }} onMouseEnter={activate}
              onFocusIn={activate} onMouseLeave={() => setActive("")} onFocusOut={() => setActive("")}>
              <ServiceNode node={node} />
            </div>
          );
        })}
      </div>
    </div>
  );
}

export function DependenciesPage() {
  const [q, setQ] = useParameter("q");
  const graph = useResource<{ services: DependencyNode[] }>("dependencies", { on: anyChange, spacingMs: 1000 });
  const all = graph.data?.services ?? [];
  const wanted = q.trim().toLowerCase();
  const shown = relatives(all, all.map(({ service }) => service).filter((name) => name.includes(wanted)));
  const isLinked = (node: DependencyNode) => node.depends_on.length + node.dependants.length > 0;
  const linked = shown.filter(isLinked);
  const alone = shown.filter((node) => !isLinked(node));
  const content = () => {
    if (linked.length === 0) return <Empty>No {q && "matching "}service has a dependency.</Empty>;
    if (linked.length <= MAX_NODES) return <GraphView nodes={linked} />;
    return <Empty>{integer(linked.length)} services are too many to draw. Search for one to see its part.</Empty>;
  };
  return (
    <>
      <PageHeader title="Dependencies" />
      <Card title="Graph" note="An arrow points from a service to its dependency"
        tools={<Search label="Search services" value={q} onInput={setQ} />}>
        <Loaded from={graph}>{content}</Loaded>
      </Card>
      <LinkTable q={q} />
      {alone.length > 0 && (
        <Card title="Independent services"
          note={alone.length > MAX_NODES ? `${MAX_NODES} of ${integer(alone.length)}` : alone.length}>
          <div class="nodes">
            {alone.slice(0, MAX_NODES).map((node) => <ServiceNode key={node.service} node={node} />)}
          </div>
        </Card>
      )}
    </>
  );
}
