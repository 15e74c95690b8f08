// The terms that users bring from other products, and the section that search shows first for each. The build checks every one.
import { posix } from "node:path";
import { read } from "./pages.mjs";

const REDIS_TABLE = "guides/instead-of#redis";

/** By page of docs/, or by section. Write terms in lower case and with at most three words. Plurals and -ing forms match too. */
const TERMS = {
  "../README#install": "install, installation",
  "start/guarantees": "guarantee, network partition, cap theorem",
  "../SECURITY": "security, encryption, encrypted",
  "start/five-minutes": "getting started, quickstart, tutorial, hello world",
  "start/concepts": "raft, consensus, architecture, glossary",
  "start/concepts#voters-learners-and-observers": "quorum, majority, follower, read replica",
  "start/concepts#group": "expect, replication",
  "start/development": "localhost, local development, hot reload, nodemon",
  "start/service#environment-variables": "env, env var, environment variable, dotenv",
  "guides/leader":
    "leader election, election, singleton, campaign, active passive, only one, single instance, leader crash, leader dies",
  "guides/locks": "lock, distributed lock, mutex, redlock, semaphore, advisory lock, mutual exclusion",
  "guides/locks#lease-expiry": "lease, keepalive, extend lock",
  "guides/locks#fencing-tokens": "fencing, fencing token",
  "guides/collections": "kv, key value, key value store, counter",
  "guides/collections#leaderboards": "leaderboard, sorted set, zset, ranking, high score",
  "guides/collections#read-consistency": "linearizable, stale read, old value, consistency, read your writes",
  "guides/collections#concurrent-writes": "cas, compare and swap, compare and set, optimistic locking",
  "guides/collections#transactions": "transaction, txn, atomic, atomically",
  "guides/collections#expiry-ttl": "ttl, time to live, expiry, expiration",
  "guides/collections#watching-for-changes": "keyspace notification, change feed, blocking query",
  "guides/collections#paging": "pagination, paginate",
  "guides/collections#memory-limit": "maxmemory, out of memory, oom",
  "guides/sqlite": `sql, sqlite, database, relational, postgres, postgresql, mysql, rqlite, litefs, orm, drizzle, kysely,
    schema migration, database migration`,
  "guides/sqlite#a-row-and-its-job": "outbox, transactional outbox",
  "guides/sql-tools": "libsql, turso, hrana, prisma, knex, typeorm, drizzle-kit",
  "guides/cache": "cache, memcached",
  "guides/cache#computing-a-value-once": "stampede, thundering herd, singleflight, memoize",
  "guides/cache#eviction": "lru, eviction",
  "guides/state": "state machine, fsm, event sourcing",
  "guides/workflows": "emit, side effect, timer, domain event, saga, durable execution",
  "guides/sharding": "shard, sharding, multi-tenant, scale out",
  "guides/jobs": "queue, job queue, task queue, work queue, message queue, background job, sqs, rabbitmq",
  "guides/jobs#workers": "worker crash, worker dies, stalled job",
  "guides/jobs#retries-and-hooks": "retry, backoff, exponential backoff",
  "guides/jobs#options-of-a-job":
    "delay, delayed job, added twice, duplicate job, job priority, debounce, deduplication",
  "guides/jobs#writing-exactly-once": "exactly once, consumer group",
  "guides/jobs#schedules": "cron, crontab, cronjob, scheduler, repeatable job, recurring, periodic",
  "guides/jobs#flows": "workflow, dag, child job, job dependency",
  "guides/jobs#inspecting-and-repairing": "dead letter, dead letter queue, dlq, failed job",
  "guides/topics": "pubsub, publish subscribe, broadcast, fanout, event bus, message bus, to all, to every",
  "guides/streams#slow-consumers-and-backpressure": "backpressure, slow consumer",
  "guides/services": "rpc, grpc, request reply, microservice, remote call, call a function",
  "guides/services#load-balancing": "queue group, round robin",
  "guides/clients#serverless-functions": "serverless, lambda, vercel, cloudflare",
  "guides/clients#other-languages": "golang, java, php, ruby",
  "guides/adapters#express-session": "session, session store, connect-redis",
  "guides/adapters#express-rate-limit": "rate limit, rate limiter, throttle",
  "guides/adapters#socketio": "socket.io, websocket",
  "guides/testing": "unit test, mock, jest, vitest",
  "guides/testing#simulating-failures": "chaos, fault injection, jepsen",
  "guides/tracing": "tracing, opentelemetry, otel, jaeger",
  "guides/networking": "service discovery, service registry, gossip",
  "guides/networking#bootstrap-addresses": "seed node, retry_join, dns, headless service",
  "guides/networking#ecs-flyio-and-serverless-platforms": "ecs, fargate, fly.io, cloud run, heroku",
  "guides/networking#ports-and-advertise": "port, firewall",
  "guides/networking#relays": "nat",
  "guides/access": "auth, authentication, authorization, password, acl",
  "guides/access#roles": "rbac",
  "guides/tickets": "jwt, mtls, service account",
  "guides/tickets#openid-connect-discovery-jwks": "oidc, oauth",
  "guides/instead-of#etcd": "etcd, etcdctl, zookeeper",
  "guides/instead-of#consul": "consul",
  "guides/instead-of#nats": "nats, jetstream",
  "guides/instead-of#bullmq": "bullmq",
  [REDIS_TABLE]: `redis, valkey, ioredis, lua, eval, setnx, setex, psetex, getset, getdel, mget, mset, incr, incrby, decr, decrby, pexpire,
    pttl, hset, hget, hgetall, hdel, hincrby, lpush, rpush, lpop, rpop, blpop, brpop, lrange, ltrim, llen, sadd, srem, smembers, sismember,
    scard, zadd, zrem, zrange, zrevrange, zscore, flushdb, flushall`,
  "operating/one-process": "single node, single server, standalone, vps, dokku, coolify",
  "operating/deploy": "deployment, production",
  "operating/kubernetes": "kubernetes, k8s, statefulset, helm, kubectl, pdb, poddisruptionbudget",
  "operating/deploy#two-replicas": "two nodes, minimum cluster size",
  "operating/deploy#docker-compose": "docker, docker compose",
  "operating/deploy#scaling-up": "autoscaling, hpa, add a node, new node",
  "operating/disks": "persistence, durability, fsync, aof, wal, pvc, persistent volume",
  "operating/shutdown": "graceful shutdown, sigterm, prestop, not exit",
  "operating/upgrade": "rolling upgrade, rolling update, rollback, zero downtime",
  "guides/changing": "versioning, new version, change my state, change a state",
  "operating/status": "dashboard, admin ui, cluster status",
  "operating/monitoring": "monitoring, observability",
  "operating/monitoring#health-checks":
    "health check, healthz, readyz, liveness, readiness, liveness probe, readiness probe",
  "operating/monitoring#prometheus": "prometheus, grafana, servicemonitor",
  "operating/logging": "logging, logger, log level, pino, winston",
  "operating/limits": "sizing, capacity, maximum size, max size, how large, how big",
  "operating/limits#cluster-size": "how many nodes, how many processes, number of nodes",
  "operating/problems": "troubleshooting, debugging",
  "operating/problems#symptoms": "not form, not start, not connect, hang, timing out",
  "operating/problems#rival": "split brain",
  "operating/backup": "backup, rdb, bgsave, disaster recovery",
  "operating/quorum-loss#recovering-from-quorum-loss": "quorum loss, lost quorum, force-new-cluster",
  "reference/command": "cli, command line, redis-cli",
  "reference/gateway": "rest api, http api, openapi",
  "reference/formats#values": "serialization, class instance",
  "reference/options": "configuration, config",
  "reference/package#operating-systems": "on windows, macos",
  "reference/package#runtimes": "bun, deno, node version, node.js version",
  "reference/support": "support policy, stability, semver, semantic versioning, lts, production ready",
  "reference/support#compatibility": "backward compatibility, breaking change, deprecation",
};

/** The keys are paths from the root of the site, such as `docs/guides/jobs#schedules`. */
export function termsBySection() {
  const terms = new Map(
    Object.entries(TERMS).map(([section, list]) => [posix.join("docs", section), list.split(/,\s+/)]),
  );
  const taken = new Set([...terms].flatMap(([, list]) => list));
  // "TTL" is a command too, but a reader who types it wants the section on expiry.
  const commands = redisCommands().filter((command) => !taken.has(command.toLowerCase()));
  terms.get(`docs/${REDIS_TABLE}`).push(...commands);
  return terms;
}

/** The words in capitals in the first column of the Redis table. */
export function redisCommands() {
  const [table] = /^\| Redis \|.*?\n\n/ms.exec(read("docs/guides/instead-of.md"));
  const code = table.match(/^\|[^|]*/gm).flatMap((cell) => cell.match(/`.*?`/g) ?? []);
  return [...new Set(code.join(" ").match(/\b[A-Z]{2,}\b/g))];
}
