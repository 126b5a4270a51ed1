/**
 * The handshake of a connection: both nodes identify themselves and prove that they know the cluster secret.
 *
 *   DIALER                                                        ACCEPTOR
 *     hello: id, address, cluster, purpose, wanted node, challenge ──>    wrong cluster or node: refused
 *     <── hello: id, address, cluster, challenge
 *     proof: HMAC(secret, 'dialer', T) ──>                                wrong: refused
 *     <── proof: HMAC(secret, 'acceptor', T)
 *     then a key for each direction: HKDF(secret, T)            T = SHA-256 of both hellos
 *
 * The dialer proves first, so that strangers get nothing to guess the secret from. T has both challenges and
 * identities, so a proof is valid for one connection and side only. The acceptor tries each secret that it accepts, and
 * continues with the one that the dialer has proved.
 *
 * Inside TLS, T also covers a value that is exported from the TLS session (channel binding, RFC 9266). A proxy in the
 * middle has a different session with each side, so it cannot relay the proofs, even if it has a valid certificate.
 */
import { createHash, randomBytes } from 'node:crypto';
import { aString, fields, isNodeId, isRefusal, optional, parseData } from '../../topology/index.js';
import { BusError, busErrorOf } from './bus-error.js';
import type { BusSecurity } from './bus-security.js';
import type { ClusterSecret, Side } from './cluster-secret.js';
import { BUS_VERSION, type Frame, FrameType, frameOf } from './frame.js';
import { FrameMac } from './frame-mac.js';

export type StreamPurpose = 'replication' | 'publications';
export type Purpose = 'messages' | StreamPurpose;

const purposes: readonly Purpose[] = ['messages', 'replication', 'publications'];

export interface PeerInfo {
  readonly node: string;
  /** Its incarnation, which streams need. */
  readonly life?: string | undefined;
  /** Random for each process: tells a connection to itself from one to a copy of the node. */
  readonly instance: string;
  /** HOST:PORT of its bus. */
  readonly address: string;
  readonly cluster: string | undefined;
  readonly purpose: Purpose;
  /** The node that the dialer expects; undefined: any. */
  readonly to: string | undefined;
}

type Hello = PeerInfo & { readonly challenge: string };

const CHALLENGE_BYTES = 32;
const challengeForm = /^[0-9a-f]{64}$/;

const helloSchema = fields<Hello>({
  node: aString,
  life: optional(aString),
  instance: aString,
  address: aString,
  cluster: optional(aString),
  purpose: aString as never,
  to: optional(aString),
  challenge: aString,
});

export interface HandshakeResult {
  readonly peer: PeerInfo;
  /** What the dialer has asked for. */
  readonly purpose: Purpose;
  readonly secret: ClusterSecret;
  readonly sending: FrameMac;
  readonly receiving: FrameMac;
}

export class Handshake {
  readonly side: Side;
  readonly security: BusSecurity;
  readonly #self: PeerInfo;
  readonly #hello: Buffer;
  #peer: Hello | undefined;
  #transcript: Buffer | undefined;

  constructor(side: Side, security: BusSecurity, self: PeerInfo) {
    this.side = side;
    this.security = security;
    this.#self = self;
    const hello: Hello = { ...self, challenge: randomBytes(CHALLENGE_BYTES).toString('hex') };
    this.#hello = Buffer.from(JSON.stringify(hello));
  }

  begin(): readonly Buffer[] {
    return this.side === 'dialer' ? [frameOf(FrameType.HELLO, this.#hello)] : [];
  }

  /**
   * Frames to send in reply, and the result once it is complete. Throws BusError.
   *
   * @param binding Identifies the TLS session. It is empty on a plain connection.
   */
  receive(
    { type, body }: Frame,
    binding: Buffer,
  ): { readonly replies: readonly Buffer[]; readonly result?: HandshakeResult } {
    if (type === FrameType.REFUSED) throw busErrorOf(body.toString('latin1'));
    const transcript = this.#transcript;
    if (transcript === undefined) return { replies: this.#receiveHello(type, body, binding) };
    const { side, security } = this;
    const other = side === 'dialer' ? 'acceptor' : 'dialer';
    if (type !== FrameType.PROOF) throw new BusError('garbage', `a frame of type ${type} instead of a proof`);
    const secrets = side === 'dialer' ? [security.secret] : security.acceptedSecrets;
    const secret = secrets.find((one) => one.isProof(body, other, transcript));
    if (secret === undefined) throw new BusError('secret');
    const { challenge: _, ...peer } = this.#peer as Hello;
    return {
      replies: side === 'acceptor' ? [this.#proof(secret)] : [],
      result: {
        peer,
        purpose: (side === 'dialer' ? this.#self : peer).purpose,
        secret,
        sending: new FrameMac(secret.frameKey(side, transcript)),
        receiving: new FrameMac(secret.frameKey(other, transcript)),
      },
    };
  }

  #receiveHello(type: number, body: Buffer, binding: Buffer): Buffer[] {
    if (type !== FrameType.HELLO) throw new BusError('garbage', `a frame of type ${type} instead of a hello`);
    const peer = readHello(body);
    this.#check(peer);
    this.#peer = peer;
    const hellos = this.side === 'dialer' ? [this.#hello, body] : [body, this.#hello];
    const hash = createHash('sha256').update(`nuthatch bus ${BUS_VERSION}\n`);
    for (const hello of hellos) hash.update(`${hello.length}\n`).update(hello);
    this.#transcript = hash.update(binding).digest();
    return this.side === 'dialer'
      ? [this.#proof(this.security.secret)]
      : [frameOf(FrameType.HELLO, this.#hello)];
  }

  #check(peer: Hello): void {
    const self = this.#self;
    if (peer.node === self.node) throw new BusError(peer.instance === self.instance ? 'self' : 'same-id');
    const isOther = peer.cluster !== undefined && self.cluster !== undefined && peer.cluster !== self.cluster;
    if (isOther) throw new BusError('cluster');
    const [wanted, found] = this.side === 'dialer' ? [self.to, peer.node] : [peer.to, self.node];
    if (wanted !== undefined && wanted !== found)
      throw new BusError('not-me', this.side === 'dialer' ? '' : 'it expects the node that was here before');
  }

  #proof(secret: ClusterSecret): Buffer {
    return frameOf(FrameType.PROOF, secret.proof(this.side, this.#transcript as Buffer));
  }
}

function readHello(body: Buffer): Hello {
  const hello = parseData(helloSchema, body.toString('utf8'), 'hello');
  if (isRefusal(hello)) throw new BusError('garbage', hello.refused);
  const isValid =
    isNodeId(hello.node) && challengeForm.test(hello.challenge) && purposes.includes(hello.purpose);
  if (!isValid) throw new BusError('garbage', 'a hello with an invalid node, purpose or challenge');
  return hello;
}
