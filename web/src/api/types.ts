// The parts of src/serve/api/openapi.yaml that the page reads.

export type Condition =
  | "ready" | "stopped" | "starting" | "stopping" | "unknown" | "missing" | "unhealthy" | "backoff" | "failed";
export type HostState = "connecting" | "up" | "suspect" | "shim-down" | "sshd-down" | "cut-off" | "down";
export type ServiceHealth = "down" | "degraded" | "deploying" | "healthy" | "stopped" | "undeployed";
export type Severity = "critical" | "warning" | "info";
export type Counts<Key extends string> = Partial<Record<Key, number>>;
export type Page<Key extends string, Item> = { total: number; offset: number } & Record<Key, Item[]>;

export interface Session {
  name: string;
  role: "read" | "oncall" | "operate" | "deploy";
  /** Empty unless the token is limited to them. */
  services: string[];
  cluster: string;
}

export interface Master {
  name: string;
  version: string;
  leads: boolean;
  leader: string;
  loaded: boolean;
  quorum: boolean;
  failover_paused_by: string;
  brake: string;
}

/** What a problem or an event is about. Empty names and a null index do not apply. */
export interface Subject {
  service: string;
  index: number | null;
  host: string;
}

export interface Problem extends Subject {
  id: string;
  kind: string;
  severity: Severity;
  since: string | null;
  text: string;
  /** Of crashes. */
  count: number;
  services: string[];
  notes: string[];
  alert: string | null;
  caused_by?: string | null;
  next: NextStep[];
}

export interface NextStep {
  label: string;
  command: string;
  /** Null if only the command line can take this step. */
  path: string | null;
  parameters: Record<string, string>;
  do_first?: string;
  /** What this token lacks for the step. */
  needs?: string;
}

export interface Matchers {
  event: string;
  host: string;
  service: string;
}

export interface Silence extends Matchers {
  id: string;
  until: string;
  by: string;
  reason: string;
}

export interface TimelineEntry extends Subject {
  id: string;
  at: string;
  category: "change" | "instance" | "host" | "failover" | "master";
  kind: string;
  severity: Severity;
  text: string;
  count: number;
  first_at: string;
}

export type Timeline = Page<"entries", TimelineEntry> & { warnings: string[] };

export interface TeamQuota {
  memory_used: number;
  memory_quota: number;
}

export interface Overview {
  now: string;
  master: Master;
  services: Counts<ServiceHealth | "total">;
  hosts: Counts<HostState | "total" | "drained">;
  instances: Counts<Condition | "total">;
  problems: Problem[];
  problem_count: number;
  sends_alerts: boolean;
  teams?: Record<string, TeamQuota>;
  past_problems: TimelineEntry[];
}

export interface Exit {
  at: string;
  exit_status?: number | null;
  signal?: number | null;
  core?: boolean;
  core_file?: string;
  stopped_for?: string;
  uptime?: number;
  last_lines?: string[];
}

export interface Failure {
  instance: string;
  host: string;
  problem: string;
  health_answer?: string;
  exit: Exit | null;
}

export interface JournalEvent {
  at: string;
  host: string;
  kind: string;
  service?: string;
  index?: number;
  version?: string;
  alert?: string | null;
  reason?: string;
  exit?: Exit | null;
}

export interface Crashes {
  /** Newest first. */
  crashes: { host: string; exit: Exit }[];
  unread_hosts: string[];
}

export interface Proof {
  at?: string;
  failure?: string;
  empty_snapshot?: string;
}

export interface Instance {
  instance: string;
  service: string;
  index: number;
  generation: number;
  host: string;
  address: string;
  version: string;
  condition: Condition;
  /** Null for a job. */
  serving: boolean | null;
  drained: boolean;
  current?: boolean;
  pid: number | null;
  since: string;
  ports: Record<string, number>;
  restarts: number;
  note: string;
  status_text?: string;
  failing_check?: { answer: string } | null;
  role?: "primary" | "standby";
  last_exit?: Exit | null;
  backup?: { last?: { at: string; bytes: number }; failure?: string; check?: Proof; verify?: Proof } | null;
  /** Only for a scheduled job. */
  job?: { next_run?: string; last_run?: { started: string; result: string } } | null;
}

export interface LatestUsage {
  instance: string;
  host: string;
  cpu: number | null;
  memory: number | null;
}

export interface Cell {
  index: number;
  host: string;
  condition: Condition;
  serving: boolean | null;
  drained: boolean;
}

export interface Service {
  service: string;
  application: string | null;
  health: ServiceHealth;
  version: string;
  last_good: string;
  rollout: { to: string; by: string; done: number; total: number; running: boolean } | null;
  scale: { count: number; manifest_count: number; by: string } | null;
  /** Missing in the list of services. */
  allows?: ("scale" | "drain" | "interrupt")[];
  has_versions: boolean;
  placed: number;
  ready: number;
  serving: number | null;
  conditions: Counts<Condition>;
  versions: Counts<string>;
  host_count: number;
  cells: Cell[];
  depends_on: string[];
  dependants: string[];
  routes?: ServiceRoute[];
  backup?: { at: string | null; failed: boolean; empty?: boolean } | null;
}

export interface ServiceRoute {
  service: string;
  url: string;
  certificate_expires: string | null;
}

export interface GitCommit {
  id: string;
  uncommitted: boolean;
  subject?: string;
}

export interface Release {
  commit: GitCommit | null;
  version: string;
  digest: string;
  hosts: number;
  added: string | null;
  current: boolean;
  good: boolean;
}

export interface Settings {
  values: Record<string, unknown>;
  names: Record<string, string[]>;
  hidden: string[];
}

export interface Host {
  host: string;
  state: HostState;
  since: string;
  detail: string;
  drained: boolean;
  address: string;
  shim_version: string;
  registry_member: boolean;
  master: boolean;
  leader: boolean;
  labels: Record<string, string>;
  groups: string[];
  instances: number;
  ready: number;
  cpu: number;
  memory_used: number;
  memory_total: number;
  disk_used: number;
  disk_total: number;
  cpus: number;
  memory_reserved: number;
  cpus_reserved: number;
  without_memory_limit: number;
  without_cpu_limit: number;
}

export interface HostLoss {
  can_lose_any_host: boolean;
  critical_hosts: { host: string; stuck: string[]; overcommitted: string[]; without_failover?: string[] }[];
}

export interface ZoneLoss {
  label: string;
  value: string;
  can_be_lost: boolean;
  sets_brake: boolean;
  unplaced_memory: number;
  stuck: string[];
  overcommitted: string[];
  without_failover: string[];
}

export interface HistoryEntry {
  service: string;
  number: number;
  action: string;
  from: string;
  to: string;
  who: string;
  command: string;
  began: string;
  ended: string;
  outcome: "done" | "failed" | "rolled-back" | "partial" | "interrupted";
  detail: string;
  settings?: string[];
  source_commit: GitCommit | null;
  inventory_commit: GitCommit | null;
}

export interface History {
  intact: boolean;
  entries: HistoryEntry[];
}

export interface LogLine {
  instance: string;
  host: string;
  time: string | null;
  stream: "stdout" | "stderr" | null;
  text: string;
}

export type SeriesName = "cpu" | "memory" | "disk_used" | "disk_read" | "disk_written" | "net_received" | "net_sent"
  | "requests" | "errors" | "response_seconds";

export interface Usage {
  time: number[];
  series: Partial<Record<SeriesName, (number | null)[]>>;
}

export interface DependencyNode {
  service: string;
  health: ServiceHealth;
  depends_on: string[];
  dependants: string[];
  on_change: Partial<Record<string, string>>;
}

export interface Link {
  service: string;
  name: string;
  target: string;
  hosts: number;
  open: number;
  waiting: number;
  failed: number;
  problems: string[];
}

export interface Progress {
  number: number;
  at: string;
  kind: "phase" | "step" | "late" | "warning" | "failure";
  subject: string;
  text: string;
  details: string[];
}

interface Dependant {
  service: string;
  on_change: string;
}

/** A move has these for each service. */
interface Effects {
  dependants?: Dependant[];
  downtime?: { service: string; needed_by: string[] }[];
  failures?: Failure[];
}

/** The union of the results of all actions. */
export interface OperationResult extends Effects {
  version?: string;
  previous_version?: string;
  changes?: string[];
  /** Of a rollback: the settings that differ. */
  settings?: string[];
  already_undone?: boolean;
  /** Of a change of the count. */
  added?: { instance: string; host: string }[];
  removed?: { instance: string; host: string }[];
  selected?: { instance: string; host: string }[];
  services?: ({ moves: { instance: string; from: string; to: string }[] } & Effects)[];
  stuck?: { why: string }[];
  /** Of a rebalance. Other actions use this key for other things. */
  skipped?: { instance: string; why: string }[];
  /** False if the moves in `services` are only those that the option `back` would make. */
  back?: boolean;
  /** Of a start, by service. */
  versions?: Partial<Record<string, string>>;
  started?: string[];
  stopped?: string[];
  held?: string[];
  skipped_hosts?: string[];
}

export interface Operation {
  id: string;
  action: string;
  service: string;
  host: string;
  command: string;
  by: string;
  dry_run: boolean;
  state: "running" | "succeeded" | "failed";
  exit: number | null;
  error: string | null;
  went_through?: boolean;
  summary?: string;
  /** The keys of the controls with which a refused action would go ahead. */
  waivers?: string[];
  basis?: string;
  stale?: boolean;
  interrupted_by?: string;
  /** Set while another master runs it. */
  reported?: string;
  progress?: Progress[];
  result?: OperationResult | null;
}

export interface Control {
  key: string;
  option: string;
  label: string;
  common: boolean;
  excludes: string;
  value: string | boolean;
  loss: string;
}

export interface Actions {
  actions: { group: string; action: string; allowed: boolean; controls: Control[] }[];
}

export interface Change {
  services: string[];
  /** The inventory or the state of the master changed. */
  master: boolean;
}
