/** Turns the errors of src/admin into messages, by adding the remedies that name flags of the command line. */

import { DEFAULT_PORT } from '../../admin/connection/node-address.js';
import {
  ConnectionError,
  type FailureKind,
  failureIn,
  isLoginFailure,
  type NodeError,
} from '../../admin/connection/node-errors.js';
import type { DashboardAdvice } from '../../admin/index.js';
import { escaped } from '../../admin/text/safe-text.js';
import type { ReplyError } from '../../resp/index.js';

const USER_ADVICE = 'If the node has an ACL file, pass the name of your user with --user.';

const adviceByKind: Partial<Record<FailureKind, string>> = {
  'needs-password': `Pass the password with --password or --password-file, or set NUTHATCH_PASSWORD or NUTHATCH_PASSWORD_FILE.\n${USER_ADVICE}`,
  'wrong-password': USER_ADVICE,
  'may-need-tls': 'If the node uses TLS, add --tls or --tls-ca.',
  'has-no-tls': 'Connect without --tls.',
  'client-certificate-rejected': 'Check --tls-cert and --tls-key.',
  'certificate-untrusted': 'Use --tls-ca to pass the certificate authority that signed it.',
  'not-nuthatch': 'Check --host and --port.',
  'not-cluster-node':
    'The server does not seem to be a Nuthatch cluster node. To start one, run `nuthatch start --cluster`.',
};

/** Returns what has happened, followed by what to do. */
export function errorMessage(error: NodeError): string {
  const advice = adviceFor(error);
  if (advice === undefined) return error.message;
  // The other messages end with the reply of a node, which may lack a full stop.
  const isSentence = error instanceof ConnectionError || error.kind === 'not-nuthatch';
  return `${error.message}${isSentence ? ' ' : '\n'}${advice}`;
}

/** Returns the lines of advice for a failed or missing login, and an empty string for any other error reply. */
export function loginHint(reply: ReplyError): string {
  const kind = failureIn(reply);
  return isLoginFailure(kind) ? `${adviceByKind[kind]}\n` : '';
}

/** The remedies that the page of the dashboard shows. */
export const dashboardAdvice: DashboardAdvice = {
  forError: adviceFor,
  forUnknownHost: 'Open it by its IP address, or allow the name with --dashboard-names.',
};

function adviceFor(error: NodeError): string | undefined {
  if (error instanceof ConnectionError) {
    const { host, port } = error.target;
    if (error.kind === 'nothing-listens')
      return `Start a node with \`nuthatch start${port === DEFAULT_PORT ? '' : ` --port ${port}`}\`, or use --host and --port to connect to a different one.`;
    if (error.kind === 'certificate-for-other-host')
      return `Pass one of those names with --host, or give the node a certificate for ${escaped(host)}.`;
  }
  return adviceByKind[error.kind] ?? error.advice;
}
