// What people copy into their own systems must at least be what it says.
import { deepEqual, equal, match, ok, rejects } from "node:assert/strict";
import { describe, it } from "node:test";
import { DEFAULT_EXPECT } from "../../../src/cli/run-member.ts";
import { METRICS_TOKEN, post, TOKEN } from "../../features/cli/serve-kit.ts";
import {
  at,
  CONTAINER,
  parseYaml,
  read,
  readObjects,
  readUnit,
  type Variables,
  variablesOf,
  type Yaml,
} from "./manifest-files.ts";
import { ask, Cluster, check, type Member, POD_NAME, untilReady, untilVoters } from "./members.ts";
import { runStock } from "./stock-scenario.ts";

const orders = readObjects("examples/kubernetes/orders.yaml");
const checkout = readObjects("examples/kubernetes/checkout.yaml");
const stock = readObjects("examples/kubernetes/stock.yaml");
const autoscaler = checkout.get("HorizontalPodAutoscaler checkout");
const visits = readObjects("examples/kubernetes/visits.yaml");
const compose = at(parseYaml(read("examples/compose/compose.yaml")), "services.visits");
const shop = readObjects("examples/serve/kubernetes.yaml");
const unit = readUnit("examples/systemd/orders.service");
const [, SCRAPE_PORT] = /^ENV SCRAPE_PORT=(\d+)$/m.exec(read("examples/Dockerfile")) ?? [];

/** What docs/operating/limits.md says that a group needs at the default `maxBytes`. */
const [, NEEDED_MEMORY_MIB, NEEDED_DISK_MIB] =
  /default `maxBytes` \| (\d+) MiB \| (\d+) MiB \|/.exec(read("docs/operating/limits.md")) ?? [];
const mebibytesOf = (quantity: Yaml | undefined): number =>
  Number(/^(\d+)[MG]i$/.exec(`${quantity}`)?.[1]) * (`${quantity}`.endsWith("Gi") ? 1_024 : 1);

async function end(member: Member): Promise<void> {
  member.process.signal("SIGTERM");
  deepEqual(await member.process.ended, "exit 0");
}

describe("the manifests fit together", () => {
  for (const [name, objects, pods] of [
    ["orders", orders, orders.get("StatefulSet orders")],
    ["checkout", checkout, checkout.get("StatefulSet checkout")],
    ["stock", stock, stock.get("StatefulSet stock")],
    ["visits", visits, visits.get("Deployment visits")],
    ["shop", shop, shop.get("StatefulSet shop")],
  ] as const) {
    it(`Kubernetes: ${name}`, () => {
      const [peers, clients] = [objects.get(`Service ${name}`), objects.get(`Service ${name}-http`)];
      equal(at(peers, "spec.clusterIP"), "None");
      equal(at(peers, "spec.publishNotReadyAddresses"), "true");
      equal(at(clients, "spec.publishNotReadyAddresses"), undefined);
      const labels = at(pods, "spec.template.metadata.labels");
      const budget = objects.get(`PodDisruptionBudget ${name}`);
      equal(at(budget, "spec.maxUnavailable"), "1");
      const spread = at(pods, "spec.template.spec.topologySpreadConstraints") as Yaml[];
      deepEqual(
        spread.map((constraint) => at(constraint, "topologyKey")),
        ["topology.kubernetes.io/zone", "kubernetes.io/hostname"],
      );
      for (const selector of [
        ...spread.map((constraint) => at(constraint, "labelSelector.matchLabels")),
        at(peers, "spec.selector"),
        at(clients, "spec.selector"),
        at(pods, "spec.selector.matchLabels"),
        at(budget, "spec.selector.matchLabels"),
      ])
        deepEqual(selector, labels);

      const ports = at(pods, `${CONTAINER}.ports`) as { name: string; containerPort: string }[];
      deepEqual(ports, [
        { name: "mosaik", containerPort: at(peers, "spec.ports.0.port") },
        { name: "http", containerPort: "8080" },
        ...(objects === shop ? [] : [{ name: "metrics", containerPort: SCRAPE_PORT }]),
      ]);
      if (objects !== shop) equal(at(peers, "spec.ports.1.port"), SCRAPE_PORT);
      const env = variablesOf(pods);
      equal(env["MOSAIK_BOOTSTRAP"], `${name}:7000`);
      equal(env["MOSAIK_LISTEN"], "[::]:7000");
      for (const service of [peers, clients]) equal(at(service, "spec.ipFamilyPolicy"), "PreferDualStack");
      const expect = objects === shop ? `${DEFAULT_EXPECT}` : env["MOSAIK_EXPECT"];
      const group = objects === stock ? "stock&group=shop&group=web" : objects === shop ? name : "visits";
      equal(expect, at(pods, "spec.replicas") ?? at(autoscaler, "spec.minReplicas"));
      equal(at(pods, `${CONTAINER}.readinessProbe.httpGet.path`), `/readyz?group=${group}`);
      equal(at(pods, `${CONTAINER}.livenessProbe.httpGet.path`), "/livez");
      ok(mebibytesOf(at(pods, `${CONTAINER}.resources.limits.memory`)) >= Number(NEEDED_MEMORY_MIB));
    });
  }

  it("a StatefulSet starts all at once, and its members are on their volumes; a Deployment's are in memory", () => {
    for (const [name, objects] of Object.entries({ orders, checkout, stock, shop })) {
      const set = objects.get(`StatefulSet ${name}`);
      equal(at(set, "spec.serviceName"), name);
      equal(at(set, "spec.podManagementPolicy"), "Parallel");
      equal(at(set, `${CONTAINER}.volumeMounts.0.mountPath`), variablesOf(set)["MOSAIK_DATA_DIR"]);
      equal(at(set, `${CONTAINER}.volumeMounts.0.name`), at(set, "spec.volumeClaimTemplates.0.metadata.name"));
      ok(
        mebibytesOf(at(set, "spec.volumeClaimTemplates.0.spec.resources.requests.storage")) >= Number(NEEDED_DISK_MIB),
      );
    }
    equal(variablesOf(visits.get("Deployment visits"))["MOSAIK_DATA_DIR"], undefined);
    equal(variablesOf(visits.get("Deployment visits"))["MOSAIK_STORAGE"], "memory");
  });

  it("a pod's name decides whether it may form the group, except in a Deployment, whose pods have no ordinals", () => {
    for (const [name, objects] of Object.entries({ orders, checkout, stock, shop }))
      equal(variablesOf(objects.get(`StatefulSet ${name}`))["MOSAIK_FORMATION"], POD_NAME);
    equal(variablesOf(visits.get("Deployment visits"))["MOSAIK_FORMATION"], undefined);
  });

  it("a database's volume and memory fit its `maxBytes`, and its transactions have time to finish", () => {
    const set = stock.get("StatefulSet stock");
    const formula = /^memory = (\d+) MiB\ndisk +?= (\d+) MiB \+ (\d+) × maxBytes$/m;
    const [, memoryMib, fixedMib, copies] = formula.exec(read("docs/operating/limits.md")) ?? [];
    const diskMib = Number(fixedMib) + Number(copies) * Number(variablesOf(set)["DATABASE_MAX_MIB"]);
    ok(mebibytesOf(at(set, "spec.volumeClaimTemplates.0.spec.resources.requests.storage")) >= diskMib);
    ok(mebibytesOf(at(set, `${CONTAINER}.resources.limits.memory`)) >= Number(memoryMib));
    equal(at(set, "spec.template.spec.terminationGracePeriodSeconds"), "35");
  });

  it("only the autoscaler sets the size of its StatefulSet, by a resource that the pods request", () => {
    const target = (field: string) => at(autoscaler, `spec.scaleTargetRef.${field}`);
    const set = checkout.get(`${target("kind")} ${target("name")}`);
    equal(at(set, "apiVersion"), target("apiVersion"));
    equal(at(set, "spec.replicas"), undefined);
    ok(at(set, `${CONTAINER}.resources.requests.${at(autoscaler, "spec.metrics.0.resource.name")}`) !== undefined);
  });

  it("a backup is restored to the first volume of the StatefulSet, in a pod that is no member", () => {
    const set = orders.get("StatefulSet orders");
    const template = at(set, "spec.volumeClaimTemplates.0");
    const objects = readObjects("examples/kubernetes/restore.yaml");
    const claim = objects.get(`PersistentVolumeClaim ${at(template, "metadata.name")}-orders-0`);
    deepEqual(at(claim, "spec"), at(template, "spec"));
    deepEqual(at(claim, "metadata.labels"), at(set, "spec.selector.matchLabels"));
    const pod = objects.get("Pod orders-restore");
    equal(at(pod, "metadata.labels"), undefined);
    equal(at(pod, "spec.terminationGracePeriodSeconds"), "1");
    equal(at(pod, "spec.volumes.0.persistentVolumeClaim.claimName"), at(claim, "metadata.name"));
    equal(at(pod, "spec.containers.0.image"), at(set, `${CONTAINER}.image`));
    deepEqual(at(pod, "spec.containers.0.volumeMounts"), at(set, `${CONTAINER}.volumeMounts`));
    equal(at(pod, "spec.containers.0.env.0.value"), variablesOf(set)["MOSAIK_DATA_DIR"]);
    ok(read("examples/http-service.ts").includes(`Network.fromEnv("${at(pod, "spec.containers.0.env.1.value")}")`));
  });

  it("the CronJob and the timer's service reach the members over the network, and write to their own storage", () => {
    const objects = readObjects("examples/kubernetes/backup.yaml");
    const job = at(objects.get("CronJob stock-backup"), "spec.jobTemplate");
    const { MOSAIK_BOOTSTRAP, MOSAIK_SECRET, DATABASE_MAX_MIB } = variablesOf(stock.get("StatefulSet stock"));
    deepEqual(variablesOf(job), { MOSAIK_NETWORK: "shop", MOSAIK_BOOTSTRAP, MOSAIK_SECRET });
    deepEqual([at(job, "spec.template.metadata"), violationsOf(at(job, "spec.template"))], [undefined, []]);
    const [folder, , kept] = (at(job, `${CONTAINER}.command`) as string[]).slice(3);
    equal(folder, at(job, `${CONTAINER}.volumeMounts.0.mountPath`));
    const claim = at(job, "spec.template.spec.volumes.0.persistentVolumeClaim.claimName");
    const size = at(objects.get(`PersistentVolumeClaim ${claim}`), "spec.resources.requests.storage");
    ok(mebibytesOf(size) > (Number(kept) + 1) * Number(DATABASE_MAX_MIB));
    const service = readUnit("examples/systemd/orders-backup.service");
    const own = service.get("Environment")?.filter((setting) => !unit.get("Environment")?.includes(setting));
    deepEqual([own, service.get("LoadCredential")], [["MOSAIK_NETWORK=shop"], unit.get("LoadCredential")]);
    ok(`${service.get("ExecStart")}`.includes(` backup --all /var/lib/${service.get("StateDirectory")} --keep `));
  });

  it("docs/operating/kubernetes.md names the workloads that are there", () => {
    const workloads = read("docs/operating/kubernetes.md").match(/\b(deployment|statefulset)\/\w+/g) ?? [];
    ok(workloads.length > 0);
    for (const workload of workloads) match(workload, /^statefulset\/(orders|checkout)$/);
  });
});

/** Every scalar of a value, with its path. List indexes are omitted. */
function fieldsOf(value: Yaml | undefined, path = ""): readonly (readonly [path: string, value: string])[] {
  if (value === undefined) return [];
  if (typeof value === "string") return [[path, value]];
  return Object.entries(value).flatMap(([key, inner]) =>
    fieldsOf(inner, Array.isArray(value) ? path : `${path}.${key}`),
  );
}

const NOTHING = /(?!)/;
/**
 * The fields that the levels `baseline` and `restricted` limit, and their allowed values if they are set. For sysctls, SELinux and annotations,
 * which the manifests do not need, this allows less than https://kubernetes.io/docs/concepts/security/pod-security-standards/ does.
 */
const RESTRICTED: readonly (readonly [field: RegExp, allowed: RegExp])[] = [
  [/\.(hostNetwork|hostPID|hostIPC|hostCgroupNamespace|hostProcess|privileged|allowPrivilegeEscalation)$/, /^false$/],
  [/\.hostPort$/, /^0$/],
  [/\.(httpGet|tcpSocket)\.host$/, /^$/],
  [/\.capabilities\.add$/, /^NET_BIND_SERVICE$/],
  [/\.(appArmorProfile|seccompProfile)\.type$/, /^(RuntimeDefault|Localhost)$/],
  [/\.procMount$/, /^Default$/],
  [/\.cgroupOptions\.mountMode$/, /^ReadOnly$/],
  [/\.runAsNonRoot$/, /^true$/],
  [/\.runAsUser$/, /^[1-9]\d*$/],
  [/\.(sysctls|seLinuxOptions|annotations)\./, NOTHING],
  [
    /\.volumes\.(?!name$|(configMap|csi|downwardAPI|emptyDir|ephemeral|image|persistentVolumeClaim|projected|secret)\b)/,
    NOTHING,
  ],
];

function violationsOf(pod: Yaml | undefined): readonly string[] {
  const forbidden = fieldsOf(pod).filter(([path, value]) =>
    RESTRICTED.some(([field, allowed]) => field.test(path) && !allowed.test(value)),
  );
  const containers = ["containers", "initContainers", "ephemeralContainers"].flatMap(
    (kind) => at(pod, `spec.${kind}`) ?? [],
  );
  const missing = containers.flatMap((container) => {
    const own = (field: string) => at(container, `securityContext.${field}`);
    const inherited = (field: string) => own(field) ?? at(pod, `spec.securityContext.${field}`);
    return [
      ...["runAsNonRoot", "seccompProfile.type"].filter((field) => inherited(field) === undefined),
      ...(own("allowPrivilegeEscalation") === undefined ? ["allowPrivilegeEscalation"] : []),
      ...(fieldsOf(own("capabilities.drop")).some(([, name]) => name === "ALL") ? [] : ["capabilities.drop"]),
    ];
  });
  return [...forbidden.map(([path]) => path), ...missing];
}

describe("the pods run without privileges", () => {
  const member = at(orders.get("StatefulSet orders"), "spec.template");
  const restore = readObjects("examples/kubernetes/restore.yaml").get("Pod orders-restore");
  const scaled = at(checkout.get("StatefulSet checkout"), "spec.template");
  const server = at(shop.get("StatefulSet shop"), "spec.template");
  const database = at(stock.get("StatefulSet stock"), "spec.template");
  const single = at(readObjects("examples/kubernetes/one-process.yaml").get("StatefulSet orders"), "spec.template");
  const backup = at(
    readObjects("examples/kubernetes/continuous-backup.yaml").get("Deployment orders-backup"),
    "spec.template",
  );
  const pods = [
    member,
    single,
    backup,
    server,
    scaled,
    database,
    restore,
    at(visits.get("Deployment visits"), "spec.template"),
  ];

  it("they meet the `restricted` Pod Security Standard, which a careless pod does not", () => {
    deepEqual(pods.flatMap(violationsOf), []);
    const careless = {
      spec: { hostPID: "true", containers: [{ name: "a" }], volumes: [{ name: "a", hostPath: { path: "/" } }] },
    };
    deepEqual(violationsOf(careless), [
      ...[".spec.hostPID", ".spec.volumes.hostPath.path"],
      ...["runAsNonRoot", "seccompProfile.type", "allowPrivilegeEscalation", "capabilities.drop"],
    ]);
  });

  it("no command that stops gracefully is PID 1, which would ignore SIGTERM while it starts", () => {
    const job = at(readObjects("examples/kubernetes/backup.yaml").get("CronJob stock-backup"), "spec.jobTemplate");
    for (const pod of [...pods, at(job, "spec.template")])
      if (pod !== restore) equal(at(pod, "spec.shareProcessNamespace"), "true");
  });

  it("they run as the numeric user of the Dockerfile, who can write to the volume", () => {
    const dockerfile = read("examples/Dockerfile");
    const [, user, group] = /^USER ([1-9]\d*):(\d+)$/m.exec(dockerfile) ?? [];
    ok(user !== undefined);
    for (const pod of pods)
      deepEqual([at(pod, "spec.securityContext.runAsUser"), at(pod, "spec.securityContext.runAsGroup")], [user, group]);
    equal(at(member, "spec.securityContext.fsGroup"), group);
    for (const pod of [restore, scaled, database])
      deepEqual(at(pod, "spec.securityContext"), at(member, "spec.securityContext"));
    const folder = at(member, "spec.containers.0.volumeMounts.0.mountPath");
    match(dockerfile, new RegExp(`install -d -o ${user} -g ${group} .*${folder}$[^]*^VOLUME ${folder}$`, "m"));
  });
});

describe("members run with the environment of their manifest", () => {
  it("StatefulSet, with or without an autoscaler: after scaling from five to three by SIGTERM, one more may be down", async () => {
    const env = variablesOf(checkout.get("StatefulSet checkout"));
    deepEqual(variablesOf(orders.get("StatefulSet orders")), { ...env, MOSAIK_BOOTSTRAP: "orders:7000" });
    await using cluster = await Cluster.of(env);
    const start = async (numbers: readonly number[]): Promise<readonly Member[]> => {
      const members = await Promise.all(numbers.map((number) => cluster.start(number, "checkout")));
      await Promise.all(members.map((member) => untilReady(member)));
      return members;
    };
    const [ada, bob] = (await start([1, 2, 3])) as [Member, Member, Member];
    const extra = await start([4, 5]);
    await untilVoters(ada, 5);
    equal(await ask(ada.url, "POST"), "200 1");
    await Promise.all(extra.map(end));
    await end(ada);
    equal(await ask(bob.url, "POST"), "200 2");
    const [again] = (await start([1])) as [Member];
    equal(await ask(again.url, "POST"), "200 3");
  });

  it("Compose, and a Deployment: two of three may go at the same time, since they give up their votes", async () => {
    const env = at(compose, "environment") as Variables;
    const { MOSAIK_SECRET, ...same } = variablesOf(visits.get("Deployment visits"));
    ok(MOSAIK_SECRET !== undefined);
    const { MOSAIK_SECRET_FILE, ...others } = env;
    equal(MOSAIK_SECRET_FILE, `/run/secrets/${at(compose, "secrets.0")}`);
    deepEqual(others, same);
    equal(at(compose, "deploy.replicas"), env["MOSAIK_EXPECT"]);

    await using cluster = await Cluster.of(env);
    const healthCheck = at(compose, "healthcheck.test") as readonly string[];
    const ada = await cluster.start(1, "visits");
    await rejects(check(healthCheck, ada), "it waits for two others");
    const [bob, cyd] = await Promise.all([cluster.start(2, "visits"), cluster.start(3, "visits")]);
    await Promise.all([ada, bob, cyd].map((member) => untilReady(member)));
    await check(healthCheck, ada);
    equal(await ask(bob.url, "POST"), "200 1");
    await Promise.all([end(bob), end(cyd)]);
    equal(await ask(ada.url, "POST"), "200 2");
  });

  it("`mosaik serve`: Compose and Kubernetes run the same command, and one server may be down", async () => {
    const set = shop.get("StatefulSet shop");
    const command = at(set, `${CONTAINER}.command`) as string[];
    const [anchor = ""] = read("examples/serve/compose.yaml").replace(" &server", "").split("\nservices:");
    const server = at(parseYaml(anchor), "x-server");
    deepEqual(at(server, "command"), command);
    const { MOSAIK_FORMATION: _onlyForPods, ...shared } = variablesOf(set);
    const names = (env: unknown) => new Set(Object.keys(env as Variables).map((name) => name.replace(/_FILE$/, "")));
    deepEqual(names(at(server, "environment")), names(shared));

    const tokens = { MOSAIK_HTTP_TOKEN: TOKEN, MOSAIK_METRICS_TOKEN: METRICS_TOKEN };
    await using cluster = await Cluster.of({ ...variablesOf(set), ...tokens }, "src/cli/index.ts");
    const args = command.slice(1).map((word) => word.replace("[::]:8080", "127.0.0.1:0"));
    const servers = await Promise.all([1, 2, 3].map((number) => cluster.start(number, "shop", args)));
    await Promise.all(servers.map((member) => untilReady(member, "shop")));
    const [ada, bob] = servers as [Member, Member];
    await check(at(server, "healthcheck.test") as string[], ada);
    equal((await fetch(`${ada.url}/metrics`, { headers: { authorization: `Bearer ${METRICS_TOKEN}` } })).status, 200);
    const increment = async ({ url }: Member) => (await post(url, { calls: [["stock", "increment", "tea"]] })).text();
    match(await increment(ada), /"result":1\b/);
    await end(ada);
    await untilReady(bob, "shop");
    match(await increment(bob), /"result":2\b/);
  });

  it("a database: no acknowledged order is lost when the leader is killed, or in a backup and a restore", async () => {
    const env = variablesOf(stock.get("StatefulSet stock"));
    await using cluster = await Cluster.of({ ...env, HOST: "127.0.0.1" }, "examples/stock/main.ts", [
      "drizzle",
      "index.html",
    ]);
    await runStock(cluster, Number(env["DATABASE_MAX_MIB"]) * 2 ** 20);
  });

  it("systemd: one unit on each of three hosts, and one of them may be down", async () => {
    equal(unit.get("ExecStart")?.[0], "/usr/bin/node /opt/orders/main.mjs");
    const env = Object.fromEntries((unit.get("Environment") ?? []).map((setting) => setting.split("="))) as Variables;
    equal(env["MOSAIK_LISTEN"], "[::]:7000");
    equal(env["MOSAIK_SECRET_FILE"], `%d/${unit.get("LoadCredential")?.[0]?.split(":")[0]}`);
    equal(env["MOSAIK_DATA_DIR"], `/var/lib/${unit.get("StateDirectory")?.[0]}`);

    await using cluster = await Cluster.of(env);
    const hosts = [1, 2, 3].map((number) => cluster.start(number, `host-${number}`));
    const [ada, bob, cyd] = (await Promise.all(hosts)) as [Member, Member, Member];
    await Promise.all([ada, bob, cyd].map((member) => untilReady(member)));
    equal(await ask(ada.url, "POST"), "200 1");
    await end(ada);
    equal(await ask(bob.url, "POST"), "200 2");
    const back = await cluster.start(1, "host-1");
    await untilReady(back);
    equal(await ask(back.url), "200 2");
  });
});
