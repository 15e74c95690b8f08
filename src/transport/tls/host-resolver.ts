import { lookup, Resolver } from "node:dns/promises";
import { isIP } from "node:net";
import { type Env, isError, realEnv, type Timer, whenAborted } from "../../env/index.ts";

/** An answer is reused for this time. */
const ANSWER_MS = 5_000;
/** After this time without an answer, the name servers are also asked directly, which needs no thread. */
const GRACE_MS = 300;
/** Maximum number of cached answers, and of remembered names whose lookup timed out. */
const REMEMBERED_MAX = 1_024;

/**
 * The two ways to resolve a name. `lookUp` asks the operating system and blocks a thread. `ask` asks the name servers
 * directly, and works for full names only.
 */
export interface ResolverBackend {
  lookUp(host: string): Promise<readonly string[]>;
  /** `cancel` makes `answer` reject. */
  queryServers(host: string): { readonly answer: Promise<readonly string[]>; cancel(): void };
}

interface Waiter {
  resolve(addresses: readonly string[]): void;
  reject(cause: unknown): void;
}

/** A name that callers wait for. */
interface Question {
  readonly host: string;
  readonly waiters: Set<Waiter>;
  /** Starts `ResolverBackend.ask` when it fires. */
  grace: Timer | undefined;
  cancel: () => void;
}

/**
 * Resolves host names for the whole process.
 *
 * A lookup blocks one of libuv's four threads until the name server answers or the system gives up, which takes 10 s or
 * more. Node uses two of the threads for lookups, so two hanging names would stop all other lookups of the process. So
 * this class runs one lookup at a time, and callers share its result. A name that got no answer before goes behind all
 * others. Meanwhile names with a dot are also resolved by `Resolver`, which needs no thread. Short names need the
 * search list, which only the system's lookup has.
 */
export class HostResolver {
  readonly #env: Env;
  readonly #questions: ResolverBackend;
  /** Names that callers wait for, by host. */
  readonly #open = new Map<string, Question>();
  /** Names whose lookup has not started, oldest first. */
  readonly #queue = new Set<Question>();
  readonly #answers = new Map<string, { readonly addresses: readonly string[]; readonly untilUs: number }>();
  /** Names whose last lookup got no answer. */
  readonly #silent = new Set<string>();
  #isLookingUp = false;

  constructor(env: Env, questions: ResolverBackend) {
    this.#env = env;
    this.#questions = questions;
  }

  /**
   * Returns the addresses of a host, in the resolver's order. A numeric address is its own result.
   *
   * @throws what the lookup throws; the reason of `signal`
   */
  addressesOf(host: string, signal: AbortSignal): Promise<readonly string[]> {
    if (isIP(host) !== 0) return Promise.resolve([host]);
    const known = this.#answers.get(host);
    if (known !== undefined && this.#env.clock.monotonicUs() < known.untilUs) return Promise.resolve(known.addresses);
    return new Promise((resolve, reject) => {
      signal.throwIfAborted();
      const question = this.#open.get(host) ?? this.#enqueueLookup(host);
      const waiter: Waiter = {
        resolve: (addresses) => {
          endListening();
          resolve(addresses);
        },
        reject: (cause) => {
          endListening();
          reject(cause);
        },
      };
      question.waiters.add(waiter);
      const endListening = whenAborted(signal, (reason) => {
        question.waiters.delete(waiter);
        if (question.waiters.size === 0) this.#closeLookup(question);
        reject(reason);
      });
      this.#startNextLookup();
    });
  }

  #enqueueLookup(host: string): Question {
    const question: Question = { host, waiters: new Set(), grace: undefined, cancel: () => {} };
    this.#open.set(host, question);
    this.#queue.add(question);
    if (host.includes(".")) question.grace = this.#env.after(GRACE_MS, () => this.#queryDnsServers(question));
    return question;
  }

  #startNextLookup(): void {
    if (this.#isLookingUp) return;
    const waiting = [...this.#queue];
    const question = waiting.find(({ host }) => !this.#silent.has(host)) ?? waiting[0];
    if (question === undefined) return;
    this.#queue.delete(question);
    this.#isLookingUp = true;
    const { host } = question;
    this.#questions
      .lookUp(host)
      .then(
        (addresses) => this.#cacheAndDeliverAnswer(host, addresses),
        (cause: unknown) => {
          if (isSilence(cause)) remember(this.#silent, host);
          this.#settleLookup(host, (waiter) => waiter.reject(cause));
        },
      )
      .finally(() => {
        this.#isLookingUp = false;
        this.#startNextLookup();
      });
  }

  #queryDnsServers(question: Question): void {
    const { answer, cancel } = this.#questions.queryServers(question.host);
    question.cancel = cancel;
    answer.then(
      (addresses) => {
        if (addresses.length > 0) this.#cacheAndDeliverAnswer(question.host, addresses);
      },
      // Not an error: the system's lookup may still find the name in the hosts file or through a search list.
      () => {},
    );
  }

  #cacheAndDeliverAnswer(host: string, addresses: readonly string[]): void {
    this.#silent.delete(host);
    this.#answers.delete(host);
    if (this.#answers.size >= REMEMBERED_MAX) this.#answers.delete([...this.#answers.keys()][0] as string);
    this.#answers.set(host, { addresses, untilUs: this.#env.clock.monotonicUs() + ANSWER_MS * 1_000 });
    this.#settleLookup(host, (waiter) => waiter.resolve(addresses));
  }

  #settleLookup(host: string, report: (waiter: Waiter) => void): void {
    const question = this.#open.get(host);
    if (question === undefined) return;
    this.#closeLookup(question);
    for (const waiter of question.waiters) report(waiter);
  }

  #closeLookup(question: Question): void {
    if (this.#open.get(question.host) === question) this.#open.delete(question.host);
    this.#queue.delete(question);
    question.grace?.cancel();
    question.cancel();
  }
}

function remember(hosts: Set<string>, host: string): void {
  hosts.delete(host);
  if (hosts.size >= REMEMBERED_MAX) hosts.delete([...hosts][0] as string);
  hosts.add(host);
}

function isSilence(cause: unknown): boolean {
  return isError(cause) && (cause as NodeJS.ErrnoException).code === "EAI_AGAIN";
}

const SYSTEM: ResolverBackend = {
  lookUp: async (host) => (await lookup(host, { all: true })).map(({ address }) => address),
  queryServers: (host) => {
    const resolver = new Resolver({ timeout: 1_000, tries: 2 });
    const answers = Promise.allSettled([resolver.resolve4(host), resolver.resolve6(host)]);
    return {
      answer: answers.then((each) => each.flatMap((one) => (one.status === "fulfilled" ? one.value : []))),
      cancel: () => resolver.cancel(),
    };
  },
};

let shared: HostResolver | undefined;

/** Returns the resolver of this process. All networks share it, because they share the threads. */
export function systemResolver(): HostResolver {
  shared ??= new HostResolver(realEnv(), SYSTEM);
  return shared;
}
