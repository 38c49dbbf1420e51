// SPDX-License-Identifier: MIT
// The status page: polls status.json and draws it. Values reach the page only as textContent.
"use strict";

const PERIOD_MS = 2000;
const TIMEOUT_MS = 5000;
const SAMPLES = 150; // the width of a plot's viewBox
const NEARLY_FULL = 0.9;
const ROWS = 12; // of a table, until it is expanded

const byId = (id) => document.getElementById(id);
const setText = (id, text) => { byId(id).textContent = text; };
const count = (n) => Math.round(n).toLocaleString("en");
const duration = (ms) => (ms < 1000 ? `${ms.toFixed(2)} ms` : `${count(ms / 1000)} s`);

function bytes(n) {
  const units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"];
  const power = n < 1024 ? 0 : Math.floor(Math.log2(n) / 10);
  return `${(n / 1024 ** power).toFixed(power ? 1 : 0)} ${units[power]}`;
}

function element(tag, text) {
  return Object.assign(document.createElement(tag), { textContent: text });
}

const natural = new Intl.Collator("en", { numeric: true }).compare;
const faultIf = (condition) => (condition ? "faulty" : "");
const warnIf = (condition) => (condition ? "warning" : "");
const rank = (severity) => ["faulty", "warning", ""].indexOf(severity);
const tables = new Map(); // by id: the arguments of its last showTable()
const expanded = new Set();

function showMore(id, total) {
  const table = byId(id);

  if (table.nextElementSibling?.tagName !== "BUTTON") {
    table.after(Object.assign(element("button", ""), {
      onclick() {
        if (!expanded.delete(id)) expanded.add(id);
        showTable(id, ...tables.get(id));
      },
    }));
  }
  Object.assign(table.nextElementSibling, {
    hidden: total <= ROWS, textContent: expanded.has(id) ? "Show fewer" : `Show all ${count(total)}`,
  });
}

// A column is [title, key, optional function that formats the value]. severityOf() gives a row's class.
// A long table starts with its faults and warnings, and shows the rest on request.
function showTable(id, columns, rows, severityOf) {
  const line = (tag, cells, className = "") => {
    const tr = Object.assign(document.createElement("tr"), { className });
    tr.append(...cells.map((text) => element(tag, text)));
    return tr;
  };
  const cells = (row) => columns.map(([, key, format = String]) =>
    ((row[key] ?? "") === "" ? "-" : format(row[key])));
  const shown = rows.length <= ROWS ? rows : [...rows]
    .sort((a, b) => rank(severityOf(a)) - rank(severityOf(b))).slice(0, expanded.has(id) ? rows.length : ROWS);

  tables.set(id, [columns, rows, severityOf]);
  byId(id).replaceChildren(line("th", columns.map(([title]) => title)),
    ...shown.map((row) => line("td", cells(row), severityOf(row))));
  showMore(id, rows.length);
}

function nodeNamer({ cluster }) {
  const names = new Map((cluster?.nodes ?? []).map((node) => [node.id, node.name ?? node.address]));
  return (id) => names.get(id) ?? `node ${id}`;
}

function showLists(status) {
  const { cluster, node } = status;
  const nameOf = nodeNamer(status);
  const state = ["State", "up", (up) => (up ? "up" : "down")];
  const usage = [["Placement", "placement"], ["Size", "total_bytes", bytes], ["Free", "free_bytes", bytes]];
  const leftOut = cluster?.clients?.sessions_left_out;
  const byName = (a, b) => natural(a.name, b.name) || a.id - b.id;
  const nodes = (cluster?.nodes ?? []).map((row) => ({ ...row, name: nameOf(row.id) })).sort(byName);
  // A metadata server has the ID of the target with its journal, which may have been drained by hand.
  const journals = new Set(nodes.filter((row) => row.role !== "storage" && row.placement === "in")
    .map((row) => row.id));
  const placementOf = (row) => (row.placement === "drained" && journals.has(row.id) ? "journal" : row.placement);
  const describe = (row) => ({ ...row, name: nameOf(row.node), placement: placementOf(row) });
  const targets = cluster?.targets?.map(describe).sort(byName) ??
    status.targets.map((row) => ({ ...row, name: row.path && (node.name ?? node.address), device: row.path,
      up: row.state === "up" }));
  const severity = (row) => faultIf(!row.up) ||
    warnIf(row.maintenance_until || !["in", "journal"].includes(row.placement ?? "in"));
  const tally = (rows) => {
    const down = rows.filter((row) => !row.up).length;
    return rows.length ? `${count(rows.length - down)} up, ${count(down)} down` : "";
  };

  setText("node-tally", tally(nodes));
  showTable("nodes", [["Name", "name"], ["ID", "id"], ["Role", "role"], ["Rack", "rack"], state, ...usage,
    ["Version", "version"], ["Address", "address"]], nodes, severity);
  setText("target-tally", tally(targets));
  showTable("targets", [["Node", "name"], ["ID", "id"], state, ...usage, ["Device", "device"]], targets, severity);
  showTable("clients", [["ID", "id"], ["Name", "name"], ["Address", "address"], ["State", "state"],
    ["Leases", "leases", count], ["Version", "version"]], cluster?.clients?.sessions ?? [],
  (client) => warnIf(client.state !== "live"));
  setText("more-clients", leftOut ? `${count(leftOut)} more: see claudefs client ls.` : "");
}

function showLatency(status) {
  const { drives = [], links = [] } = status.health?.latency ?? {};
  const nameOf = nodeNamer(status);
  const micros = (us) => (us ? duration(us / 1000) : "-");
  const state = ["State", "state", (text) => (text === "no_large" ? "drops large messages" : text)];
  const severity = (row) => faultIf(!["ok", "slow"].includes(row.state)) || warnIf(row.state === "slow");

  byId("slowest-drives").hidden = !drives.length;
  showTable("drives", [["Node", "node", nameOf], ["Target", "target"], ["Latency", "latency_us", micros], state],
    drives, severity);
  byId("slowest-links").hidden = !links.length;
  showTable("links", [["From", "node", nameOf], ["To", "peer", nameOf], ["Small", "small_us", micros],
    ["Large", "large_us", micros], state], links, severity);
}

function showLoad({ load }) {
  const rate = (n) => `${bytes(n)}/s`;
  const rates = [["Requests/s", "requests_per_s", count], ["Creates/s", "creates_per_s", count],
    ["Read", "read_bytes_per_s", rate], ["Written", "written_bytes_per_s", rate], ["Created in all", "creates", count]];
  const subjects = {
    clients: [["Client", "name"], ["ID", "id"]], users: [["User ID", "uid"]], jobs: [["Job", "job"], ["User ID", "uid"]],
  };

  byId("load").hidden = !load;
  if (!load) return;
  setText("load-total", `${rate(load.total.read_bytes_per_s)} read, ${rate(load.total.written_bytes_per_s)} written, ` +
    `${count(load.total.requests_per_s)} requests/s`);
  for (const [key, columns] of Object.entries(subjects)) {
    byId(`load-${key}`).parentElement.hidden = !load[key]?.length;
    showTable(`load-${key}`, [...columns, ...rates], load[key] ?? [], () => "");
  }
  setText("load-note", "Cache hits in the kernel or the client are not counted." +
    (load.jobs ? "" : " For users and jobs, run claudefs top --cluster, or set metrics_jobs = on."));
}

function showShards({ cluster }) {
  const isCurrent = (member) => ["leader", "follower"].includes(member.state);
  const nameOf = (member) => member.name || member.address || "a removed node";
  const list = (labels) => labels.sort(natural).join(", ");
  const shards = (cluster?.shards ?? []).map(({ members = [], ...shard }) => ({
    ...shard,
    leader: members.find((member) => member.address === shard.leader)?.name ?? shard.leader,
    current: list(members.filter(isCurrent).map(nameOf)),
    others: list(members.filter((member) => !isCurrent(member)).map((member) => `${nameOf(member)}: ${member.state}`)),
    broken: members.some((member) => ["down", "failed"].includes(member.state)),
  }));

  byId("sharded").hidden = shards.length < 2;
  showTable("shards", [["ID", "id"], ["State", "up", (up) => (up ? "up" : "down")], ["Placement", "placement"],
    ["Leader", "leader"], ["Members in sync", "current"], ["Other members", "others"],
    ["Volumes", "volumes", count], ["Inodes", "inodes", count], ["Sessions", "sessions", count],
    ["Metadata", "state_bytes", bytes]], shards, (shard) => faultIf(!shard.up || shard.broken) || warnIf(shard.others));
}

function showTolerance({ health }) {
  const all = health?.tolerance;
  const failures = (counts) => ["drives", "nodes", "racks"].filter((domain) => counts[domain] !== null)
    .map((domain) => `${counts[domain]} ${counts[domain] === 1 ? domain.slice(0, -1) : domain}`).join(" or ");
  const rows = all ? [
    { ...all, name: "whole cluster" },
    ...Object.entries(all.layouts).map(([name, part]) => ({ ...part, name: `${name} files` })),
    ...Object.entries(all.shards).map(([id, part]) => ({ ...part, name: `shard ${id}` })),
  ] : [];

  byId("survival").hidden = !all;
  showTable("tolerance", [["Part", "name"], ["Writes continue", "writes", failures],
    ["No data is lost", "data", failures]], rows, (row) => warnIf(!row.writes.drives || !row.data.drives));
}

function showMirrors({ health }) {
  const ends = health?.mirrors?.ends ?? [];
  const leftOut = (health?.mirrors?.count ?? 0) - ends.length;
  const seconds = (s) => `${count(s)} s`;
  const state = (end) => [...["paused", "failing", "lagging"].filter((key) => end[key]),
    ...(end.rounds ? [] : ["no complete copy yet"])].join(", ") || "ok";

  byId("mirrored").hidden = !ends.length;
  showTable("mirrors", [["Volume", "path"], ["Role", "role"], ["State", "state"], ["Lag", "lag_seconds", seconds],
    ["Interval", "interval_seconds", seconds], ["Agent", "agent", (agent) => (agent ? "yes" : "none")],
    ["Last error", "error"]], ends.map((end) => ({ ...end, state: state(end) })),
  (end) => faultIf(end.failing) || warnIf(end.state !== "ok"));
  setText("more-mirrors", leftOut ? `${count(leftOut)} more: see claudefs mirror ls.` : "");
}

function showFiles({ health }) {
  const files = health?.files ?? [];
  const leftOut = (health?.damaged_files ?? 0) - files.length;

  byId("damage").hidden = !files.length;
  showTable("files", [["Inode", "inode"], ["State", "state"]], files, () => "faulty");
  setText("more-files", leftOut > 0 ? `${count(leftOut)} more are not listed.` : "");
}

function showVolumes({ health }) {
  const v = health?.volumes;
  const share = (used, limit) => (limit ? used / limit : 0);
  const quotas = (v?.fullest_quotas ?? []).map((q) =>
    ({ ...q, full: Math.max(share(q.used_bytes, q.limit_bytes), share(q.used_inodes, q.limit_inodes)) }));
  const leftOut = (v?.quotas ?? 0) - quotas.length;

  setText("volumes", v ? `Volumes: ${count(v.count)}. Clones and removals under way: ${count(v.jobs)}.` : "unknown");
  setText("snapshots",
    v ? `Snapshots: ${count(v.snapshots)}, holding ${bytes(v.snapshot_bytes)}.` : "");
  setText("trash", v ? `Trash: ${count(v.trash_entries)} entries, holding ${bytes(v.trash_bytes)}.` : "");
  byId("limits").hidden = !quotas.length;
  showTable("quotas", [["Kind", "kind"], ["ID", "owner"], ["Full", "full", (n) => `${count(100 * n)}%`],
    ["Data", "used_bytes", bytes], ["Limit", "limit_bytes", bytes], ["Inodes", "used_inodes", count],
    ["Limit", "limit_inodes", count], ["Path", "path"]], quotas, (q) => warnIf(q.full >= NEARLY_FULL));
  setText("more-quotas", leftOut > 0 ? `${count(leftOut)} more: see claudefs quota ls.` : "");
}

function showEvents({ events = [] }) {
  const date = (ns) => new Date(ns / 1e6).toLocaleString();

  byId("history").hidden = !events.length;
  showTable("events", [["Time", "time_ns", date], ["Kind", "kind"], ["Server", "server"], ["Event", "text"],
    ["Outcome", "outcome"]], events, () => "");
}

function showState(state) {
  Object.assign(byId("health"), { textContent: state, className: state });
}

function showNotice(text) {
  Object.assign(byId("notice"), { textContent: text, hidden: !text });
}

function showHealth({ node, raft, health, cluster }) {
  const leader = raft?.leader_address || node.leader_address;

  setText("server", `${node.name ?? node.address}, ${raft?.role ?? node.role}, cluster ${node.cluster}`);
  showState(health?.state ?? node.state);
  for (const id of ["problems", "warnings"]) {
    const lines = health?.[id] ?? [];

    byId(id).replaceChildren(...lines.map((text) => element("li", text)));
    byId(id).parentElement.hidden = !lines.length;
    setText(`${id}-tally`, count(lines.length));
  }
  showNotice(cluster ? "" : `Waiting for the tables of ${leader ? `the leader, ${leader}` : "a leader"}.`);
}

function showGauge(id, part, text) {
  byId(`${id}-bar`).value = part || 0;
  setText(id, text);
}

function showSummary({ space, health, s3, cluster, map }) {
  const used = space ? space.total_bytes - space.free_bytes : 0;
  const { done = 0, remaining, eta_ms: eta } = health?.recovery ?? {};
  const waits = (cluster?.targets ?? []).map((target) => target.rebuild_in_ms).filter((ms) => ms >= 0);

  showGauge("capacity", used / space?.total_bytes,
    space ? `${bytes(used)} used of ${bytes(space.total_bytes)}` : "unknown");
  setText("replicas", map ? `Replicas of file data: ${map.replicas}` : "");
  if (remaining) {
    showGauge("recovery", done / (done + remaining),
      `${count(remaining)} replicas left${eta ? `, about ${duration(eta)}` : ""}`);
  } else if (waits.length) {
    showGauge("recovery", 0, `rebuilding starts in ${count(Math.min(...waits) / 1000)} s`);
  } else {
    showGauge("recovery", 0, health?.state === "healthy" || remaining === 0 ? "idle" : "unknown");
  }
  if (s3?.backlog_bytes === undefined && health?.s3) {
    setText("s3", bytes(health.s3.backlog_bytes));
  } else if (s3?.backlog_bytes === undefined) {
    setText("s3", cluster ? "no S3 tier" : "unknown");
  } else {
    setText("s3", `${bytes(s3.backlog_bytes)} in ${count(s3.backlog_objects)} objects, ${s3.state}`);
  }
}

class Plot {
  constructor(id, names, format) {
    this.root = byId(id);
    this.root.append(byId("plot").content.cloneNode(true));
    this.series = names.map((name) => ({ name, values: [] }));
    this.format = format;
  }

  add(values) {
    this.series.forEach((s, i) => { s.values = [...s.values, values[i]].slice(-SAMPLES); });
    const top = Math.max(...this.series.flatMap((s) => s.values));

    this.root.querySelector(".scale").textContent = `peak ${this.format(top)}`;
    this.series.forEach((s, i) => {
      const points = s.values.map((value, x) =>
        `${SAMPLES + 1 - s.values.length + x},${99 - (top && 98 * value / top)}`);
      this.root.querySelectorAll("polyline")[i].setAttribute("points", points.join(" "));
      this.root.querySelectorAll("span")[i].textContent = `${s.name} ${this.format(values[i])}`;
    });
  }
}

const plots = {
  cluster: new Plot("cluster-throughput", ["all servers", "busiest server"], (n) => `${bytes(n)}/s`),
  throughput: new Plot("throughput", ["write", "read"], (n) => `${bytes(n)}/s`),
  requests: new Plot("requests", ["data", "other"], count),
  latency: new Plot("latency", ["data", "other"], duration),
};

function counters({ node, objects, ops }) {
  const total = (data, key) => Object.entries(ops ?? {})
    .filter(([name]) => name.startsWith("obj_") === data).reduce((sum, [, op]) => sum + op[key], 0);

  return {
    ms: node.uptime_ms,
    bytes: [objects.received_bytes, objects.sent_bytes],
    requests: [total(true, "count"), total(false, "count")],
    ns: [total(true, "total_ns"), total(false, "total_ns")],
  };
}

let previous = null;

function showPlots(status) {
  const [before, now] = [previous, counters(status)];

  previous = now;
  if (!before || now.ms <= before.ms) return; // the first sample, or a restart
  const growth = (key) => now[key].map((value, i) => Math.max(0, value - before[key][i]));
  const rate = (key) => growth(key).map((n) => 1000 * n / (now.ms - before.ms));

  if (status.cluster) {
    const rates = status.cluster.nodes.map((node) => node.bytes_per_second ?? 0);

    plots.cluster.add([rates.reduce((sum, n) => sum + n, 0), Math.max(0, ...rates)]);
  }
  plots.throughput.add(rate("bytes"));
  plots.requests.add(rate("requests"));
  plots.latency.add(growth("requests").map((n, i) => n && growth("ns")[i] / n / 1e6));
}

async function refresh() {
  try {
    const reply = await fetch("status.json", { signal: AbortSignal.timeout(TIMEOUT_MS) });
    if (!reply.ok) throw new Error(`HTTP ${reply.status}`);
    const status = await reply.json();
    for (const show of [showHealth, showSummary, showTolerance, showFiles, showVolumes, showMirrors, showShards,
      showLatency, showLoad, showLists, showEvents, showPlots]) {
      show(status);
    }
  } catch (error) {
    showState("no answer");
    showNotice(`The values below are out of date: ${error.message}`);
  }
  setTimeout(refresh, PERIOD_MS);
}

refresh();
