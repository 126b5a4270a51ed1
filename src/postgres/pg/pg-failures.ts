/** Explains the errors of `pg`. Those that only an operator can resolve become a ClientError with the code POSTGRES_SETUP. */
import { ClientError } from '../../client/index.js';
import { missingPrivilege, noRoom, type ServerStatus } from '../database/server-rules.pure.js';
import { LostRace, setupError, TooManyConnections } from '../problems/failures.js';

const TOO_MANY_CONNECTIONS = '53300';

/** @param server Names the server, as in 'the replica db2:5432'. */
export function explainFailure(error: unknown, server: string): Error {
  if (error instanceof ClientError) return error;
  const { code, reason, hint } = fieldsOfError(error);
  // These are a rejected login, an unknown database, a missing password, a failed TLS handshake, and an unreadable certificate.
  if (
    /^(28|3D)|CERT|SIGNATURE|^ERR_(TLS|SSL)/.test(code) ||
    /^SASL|support SSL|^E(NOENT|ACCES): .*, open /.test(reason)
  )
    return setupError(`The login to ${server} failed. ${reason} Check the connection string.`, error);
  if (code === '42501') {
    const remedy = hint === '' ? 'Grant it with GRANT.' : hint;
    return setupError(`The role lacks a privilege on ${server}. ${reason} ${remedy}`, error);
  }
  const Failure = code === TOO_MANY_CONNECTIONS ? TooManyConnections : Error;
  return new Failure(`A request to ${server} failed. ${reason}`, { cause: error });
}

export function explainReplicationFailure(error: unknown, status: ServerStatus): Error {
  const { code, reason } = fieldsOfError(error);
  if (code === '42710' || (code === '42704' && reason.includes('replication slot')))
    return new LostRace(reason);
  // The server uses the same code if a function has been revoked, or if it does not allow the output plugin.
  if (code === '42501' && !status.mayReplicate)
    return setupError(`${missingPrivilege(status.user)} The server's reason is: ${reason}`, error);
  if (code === '42601' || (code === '08P01' && reason.includes('replication')))
    return setupError(
      `url leads to a connection pooler that does not support replication. ${reason} Connect directly to PostgreSQL, or use PgBouncer 1.23 or newer.`,
      error,
    );
  if (code === '53400') return setupError(noRoom('max_replication_slots', status.maxSlots), error);
  if (lacksSenders(error)) return setupError(noRoom('max_wal_senders', status.maxSenders), error);
  return explainFailure(error, "PostgreSQL's log");
}

export function lacksSenders(error: unknown): boolean {
  const { code, reason } = fieldsOfError(error);
  return code === TOO_MANY_CONNECTIONS && reason.includes('max_wal_senders');
}

/** Returns the SQLSTATE or the code of Node.js, the message as a sentence, and PostgreSQL's hint. Anything may have been thrown. */
export function fieldsOfError(error: unknown): { code: string; reason: string; hint: string } {
  // If a host name has several addresses, Node.js reports their errors together, without a message of its own.
  const first: unknown = error instanceof AggregateError ? error.errors[0] : error;
  const {
    code = '',
    message,
    hint = '',
  } = (first ?? {}) as Partial<Record<'code' | 'message' | 'hint', unknown>>;
  const text = String(message ?? error);
  return {
    code: String(code),
    hint: String(hint),
    reason: `${text[0]?.toUpperCase()}${text.slice(1)}${text.endsWith('.') ? '' : '.'}`,
  };
}
