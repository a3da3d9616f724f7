// One time series chart.
import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import uPlot from "uplot";

import type { SeriesName, Usage } from "../api/types";
import { now } from "../lib/clock";
import { day, tickText, timeOfDay } from "../lib/format";
import { type ChartMark, lonelyIndexes, withGaps } from "../lib/samples";
import { useStore } from "../lib/store";
import { theme } from "../lib/theme";
import type { ChartRange } from "./chart_range";

const HEIGHT = 132;
const HOUR_S = 3600;
const TIME_STEPS = [60, 120, 300, 600, 900, 1800, ...[1, 2, 3, 6, 12, 24, 48].map((hours) => hours * HOUR_S)];
const NEAR_MARK_PIXELS = 6;
const SHORTEST_SPAN_S = 120;
const CURRENT_S = 60;
const BINARY_STEPS = Array.from({ length: 50 }, (_, power) => 2 ** power);

export interface ChartSpec {
  title: string;
  lines: { series: SeriesName; name?: string }[];
  format: (value: number) => string;
  /** The axis reaches at least this value, so that noise does not look like load. */
  smallestTop: number;
  binary?: boolean;
  /** Draws a dot for each value, because one between two gaps has no line. */
  sparse?: boolean;
}

/** A canvas cannot use CSS variables, so this resolves one to a color. */
function colorOf(element: HTMLElement, variable: string): string {
  element.style.color = `var(${variable})`;
  return getComputedStyle(element).color;
}

function drawMarks(plot: uPlot, marks: ChartMark[], colors: { done: string; failed: string }): void {
  const { ctx, bbox } = plot;
  ctx.save();
  ctx.lineWidth = devicePixelRatio;
  ctx.setLineDash([3 * devicePixelRatio, 3 * devicePixelRatio]);
  for (const { time, failed } of marks) {
    const x = Math.round(plot.valToPos(time, "x", true)) + 0.5;
    if (x < bbox.left || x > bbox.left + bbox.width + 1) continue;
    ctx.strokeStyle = failed ? colors.failed : colors.done;
    ctx.beginPath();
    ctx.moveTo(x, bbox.top);
    ctx.lineTo(x, bbox.top + bbox.height);
    ctx.stroke();
  }
  ctx.restore();
}

interface Hover {
  index: number | null;
  mark?: string;
}

function hoverOf(plot: uPlot, marks: ChartMark[]): Hover {
  const index = plot.cursor.idx ?? null;
  const distance = ({ time }: ChartMark) => Math.abs(plot.valToPos(time, "x") - (plot.cursor.left ?? 0));
  const near = marks.filter((mark) => index !== null && distance(mark) <= NEAR_MARK_PIXELS);
  return { index, mark: near.sort((a, b) => distance(a) - distance(b))[0]?.text };
}

/** A sample without neighbors has no line, so it gets a dot. */
function lonelyPoints(plot: uPlot, series: number): number[] {
  return lonelyIndexes([...plot.data[series] ?? []]);
}

function plotOptions(
  spec: ChartSpec, box: HTMLElement, range: { current: ChartRange }, onHover: (hover: Hover) => void,
): uPlot.Options {
  const markColors = { done: colorOf(box, "--muted"), failed: colorOf(box, "--series-1") };
  const axis = { stroke: colorOf(box, "--muted"), font: "11px Inter, sans-serif", ticks: { show: false } };
  const lines = spec.lines.map((_, index): uPlot.Series => ({
    stroke: colorOf(box, `--series-${index}`),
    fill: index === 0 ? colorOf(box, "--series-fill") : undefined,
    width: 1.5,
    points: {
      show: true, filter: spec.sparse ? undefined : lonelyPoints, size: 3, fill: colorOf(box, `--series-${index}`),
    },
  }));
  return {
    width: box.clientWidth,
    height: HEIGHT,
    padding: [8, 14, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false } },
    scales: {
      x: {
        range: (_, first, last) =>
          [Math.max(last - range.current.seconds, Math.min(first, last - SHORTEST_SPAN_S)), last],
      },
      y: { range: (_plot, _least, most) => [0, Math.max(most * 1.15, spec.smallestTop)] },
    },
    axes: [
      { ...axis, size: 24, space: 48, incrs: TIME_STEPS, grid: { show: false },
        values: (_plot, times, _axis, _space, step) => times.map((time) => tickText(time, step)) },
      { ...axis, size: 72, space: 20, incrs: spec.binary ? BINARY_STEPS : undefined,
        grid: { stroke: colorOf(box, "--line"), width: 1 }, values: (_, values) => values.map(spec.format) },
    ],
    series: [{}, ...lines],
    hooks: {
      setCursor: [(plot) => onHover(hoverOf(plot, range.current.marks))],
      draw: [(plot) => drawMarks(plot, range.current.marks, markColors)],
    },
  };
}

export function Chart({ spec, samples, range }: { spec: ChartSpec; samples: Usage; range: ChartRange }) {
  const usage = useMemo(() => withGaps(samples), [samples]);
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot>(null);
  const latestRange = useRef(range);
  latestRange.current = range;
  const [{ index: hovered, mark }, setHover] = useState<Hover>({ index: null });
  const currentTheme = useStore(theme);
  const columns = spec.lines.map(({ series }) => usage.series[series] ?? usage.time.map(() => null));

  useLayoutEffect(() => {
    const element = box.current;
    if (!element) return undefined;
    const created = new uPlot(plotOptions(spec, element, latestRange, setHover), [usage.time, ...columns], element);
    const observer = new ResizeObserver(() => created.setSize({ width: element.clientWidth, height: HEIGHT }));
    observer.observe(element);
    plot.current = created;
    return () => {
      observer.disconnect();
      created.destroy();
    };
  }, [spec, currentTheme]);
  useLayoutEffect(() => plot.current?.setData([usage.time, ...columns]), [usage, range]);

  const shownTime = usage.time.at(hovered ?? -1) ?? 0;
  // An instance that no longer runs has only old samples.
  const isCurrent = hovered === null && now.value / 1000 - shownTime < CURRENT_S;
  const text = (value: number | null | undefined) => (typeof value === "number" ? spec.format(value) : "no data");
  const peak = Math.max(0, ...columns.flat().map((value) => value ?? 0));
  const shownDay = now.value / 1000 - shownTime > HOUR_S ? `${day(shownTime * 1000)}, ` : "";
  const marked = range.marks.filter(({ time }) => time >= (usage.time[0] ?? Infinity)).map((one) => one.text);
  const label = `${spec.title} in the ${range.name.toLowerCase()}; peak ${spec.format(peak)}`;
  return (
    <figure class="chart">
      <figcaption>
        <span class="muted">
          {mark ?? spec.title}{!isCurrent && ` at ${shownDay}${timeOfDay(shownTime * 1000)}`}
        </span>
        <span class="readings">
          {spec.lines.map(({ series, name }, index) => (
            <span key={series}>
              {name && <span class={`key key-${index}`}>{name}</span>}
              <strong>{text(columns[index]?.at(hovered ?? -1))}</strong>
            </span>
          ))}
        </span>
      </figcaption>
      <div ref={box} class="plot" role="img" aria-label={[label, ...marked].join("; ")} />
    </figure>
  );
}
