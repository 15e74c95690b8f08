import type { Scope } from "../../env/index.ts";
import type { PeerId, UniqueId } from "../../identity/index.ts";
import type { PeerAddress } from "../../transport/index.ts";
import type { Link } from "../../wire/index.ts";
import { FEATURE, FRAME, GOSSIP_FRAMES, type LinkTable } from "../gossip/index.ts";
import { RECHECK_MS } from "./bootstrap-answers.ts";

/** A question is lost if either end of its link is congested, so it is repeated. */
const ASK_AGAIN_MS = 1_000;

/** Asks the nodes at the bootstrap addresses for the members of one group. */
export interface MemberQuery {
  /** The nodes whose answer is missing, and the members that this node has not validated yet. */
  unanswered(): readonly PeerAddress[];
  end(): void;
}

interface MemberQueriesInit {
  readonly scope: Scope;
  readonly links: Pick<LinkTable, "get" | "news">;
  /** See `BootstrapAddresses.targets`. */
  readonly targets: () => readonly PeerAddress[];
  readonly undecidedMembers: (group: UniqueId) => readonly PeerAddress[];
  readonly dial: (address: PeerAddress) => Promise<Link>;
  readonly adopt: (link: Link) => void;
}

/** One question to one node. */
interface Question {
  readonly group: UniqueId;
  readonly request: number;
  readonly onAnswer: () => void;
  /** Has an id once a dial has reached a node. */
  target: PeerAddress;
  dial: "none" | "in-flight" | "done";
}

/**
 * Gossip may be late by any time, so two members that join a group concurrently may both see no other member. But if
 * both send their own entry to the same node, and then get that node's entries of the group, the second one finds the
 * first. The nodes at the bootstrap addresses are the ones that both know.
 *
 * A node that has no link gets one dial, and is not waited for if that fails. After `RECHECK_MS` a majority is enough,
 * so that a host that has just died does not delay a new group until its link times out.
 */
export class MemberQueries {
  readonly #init: MemberQueriesInit;
  /** The questions without an answer, by request. */
  readonly #open = new Map<number, Question>();
  /** The groups of a node often form together, so they share the dials in flight. */
  readonly #dials = new Map<string, Promise<PeerId | undefined>>();
  #requests = 0;

  constructor(init: MemberQueriesInit) {
    this.#init = init;
  }

  /** @param onChange - called when `unanswered` may have changed */
  ask(group: UniqueId, onChange: () => void): MemberQuery {
    const { scope, targets, undecidedMembers } = this.#init;
    const questions = targets().map(
      (target): Question => ({ group, request: ++this.#requests, onAnswer: onChange, target, dial: "none" }),
    );
    const open = (): readonly Question[] => questions.filter(({ request }) => this.#open.has(request));
    for (const question of questions) this.#open.set(question.request, question);
    for (const question of questions) this.#send(question);
    let waitedMs = 0;
    const askAgain = (): void => {
      waitedMs += ASK_AGAIN_MS;
      if (waitedMs >= RECHECK_MS && open().length * 2 < questions.length) dropQuestions();
      for (const question of open()) this.#send(question);
      if (open().length > 0) timer = scope.after(ASK_AGAIN_MS, askAgain);
      onChange();
    };
    const dropQuestions = (): void => {
      for (const { request } of questions) this.#open.delete(request);
    };
    let timer = scope.after(ASK_AGAIN_MS, askAgain);
    return {
      unanswered: () => [...open().map(({ target }) => target), ...undecidedMembers(group)],
      end: () => {
        timer.cancel();
        dropQuestions();
      },
    };
  }

  /** Called with each new link, which may replace one that carried a question. */
  onLinked(id: PeerId): void {
    for (const question of this.#open.values()) if (question.target.id === id) this.#send(question);
  }

  onReply(from: PeerId, request: number): void {
    const question = this.#open.get(request);
    if (question?.target.id === from) this.#close(question);
  }

  #send(question: Question): void {
    const { links } = this.#init;
    const { group, request, target } = question;
    const neighbour = target.id && links.get(target.id);
    if (neighbour === undefined) return this.#dialOnce(question);
    // Such a node is too old to answer. Waiting for it would wrongly report it as unreachable.
    if ((neighbour.link.features & FEATURE.members) === 0) return void this.#open.delete(request);
    links.news.flushTo(neighbour.id);
    if (neighbour.pending.size === 0)
      neighbour.link.send(FRAME.membersAsk, GOSSIP_FRAMES.membersAsk.encode({ request, group }));
  }

  #dialOnce(question: Question): void {
    if (question.dial === "done") this.#open.delete(question.request);
    if (question.dial !== "none") return;
    question.dial = "in-flight";
    this.#init.scope.spawn(async () => {
      const id = await this.#sharedDial(question.target);
      question.dial = "done";
      question.target = { ...question.target, id: id ?? question.target.id };
      if (!this.#open.has(question.request)) return;
      this.#send(question);
      if (!this.#open.has(question.request)) question.onAnswer();
    });
  }

  /** Resolves with the peer that answered, if any. */
  #sharedDial(target: PeerAddress): Promise<PeerId | undefined> {
    const key = target.id ?? target.addresses.join();
    const onLink = (link: Link): PeerId => {
      this.#init.adopt(link);
      return link.remoteId;
    };
    const dial =
      this.#dials.get(key) ??
      this.#init
        .dial(target)
        .then(onLink, () => undefined)
        .finally(() => this.#dials.delete(key));
    this.#dials.set(key, dial);
    return dial;
  }

  #close(question: Question): void {
    this.#open.delete(question.request);
    question.onAnswer();
  }
}
