/** The message types of socket.io's cluster adapter. */
export const TYPE = {
  ping: 1,
  heartbeat: 2,
  broadcast: 3,
  join: 4,
  leave: 5,
  disconnect: 6,
  fetch: 7,
  sockets: 8,
  emit: 9,
  answer: 10,
  clientCount: 11,
  clientAck: 12,
  namespaceClosed: 13,
  /** The reply to a request for a namespace that the server does not have. */
  noNamespace: 64,
  serverClosed: 65,
} as const;

/** A socket.io packet. `data` is the name of the event, followed by its arguments. */
export interface Packet {
  type: number;
  data: unknown[];
  id?: number;
}

export type Flags = Readonly<{ local?: boolean; volatile?: boolean; timeout?: number }>;

/** Selects sockets, in the form that socket.io passes to an adapter. */
export type Selection = Readonly<{ rooms: ReadonlySet<string>; except?: ReadonlySet<string>; flags?: Flags }>;
export type SentSelection = Readonly<{ rooms: readonly string[]; except: readonly string[]; flags: Flags }>;

/** The fields of all message types. Each type has only some of them. */
export type Data = Readonly<{
  requestId: string;
  opts: SentSelection;
  packet: unknown;
  rooms: readonly string[];
  close: boolean;
  sockets: readonly unknown[];
  clientCount: number;
}>;

/** `uid` identifies the sender's adapter for the namespace `nsp`. */
export type ClusterMessage = Readonly<{ uid: string; nsp: string; type: number; data?: Partial<Data> | undefined }>;

/** A value of the stream. It has either a message or a part of a large one. */
export type SocketEnvelope = Readonly<{
  server: string;
  /** Set if it is for a single server. */
  to?: string | undefined;
  /** How many broadcasts the sender has recorded for recovery, including this one. */
  recorded?: number;
  message?: ClusterMessage;
  part?: Readonly<{ index: number; count: number; bytes: Uint8Array }>;
}>;

export function toSent({ rooms, except = new Set(), flags = {} }: Selection): SentSelection {
  return { rooms: [...rooms], except: [...except], flags };
}

export function fromSent({ rooms, except, flags }: SentSelection): Selection {
  return { rooms: new Set(rooms), except: new Set(except), flags: flags ?? {} };
}
