/**
 * Builds the join file (join-file.ts) for a new account or access key. The file gives a tenant the access
 * keys, the server's endpoint and CA, and the key that verifies the audit log.
 *
 * The server writes the whole file, and encrypts it if there are custodians (people who must approve
 * sensitive operations). The person who delivers it therefore cannot pair the real access keys with an
 * endpoint, a CA or a log key of their own. The join code, a hash that the tenant compares with the server's
 * (get-join-code.ts), keeps that person from delivering another file.
 */

import { validationError } from '@lockholm/base/errors';
import { certificatesIn } from '@lockholm/base/files/trust/validity';
import type { NewAccessKey } from '@lockholm/platform/auth/access-keys';
import type { OperatorParts } from '../parts.ts';
import { ENDPOINT_PATTERN, JOIN_FORMAT, MAX_CA_LENGTH, onlyCertificates } from './join-file.ts';

/** The optional members of a request that replace the server's own endpoint and CA. */
export const joinMembers = {
  Endpoint: { type: 'string', pattern: ENDPOINT_PATTERN },
  CaBundle: { type: 'string', max: MAX_CA_LENGTH },
  /** Without custodians, the response has `JoinFile` only if this is set. */
  WithJoinFile: { type: 'boolean' },
} as const;
export const joinMemberNames = ['Endpoint', 'CaBundle', 'WithJoinFile'] as const;

export interface JoinInput {
  readonly Endpoint?: string | undefined;
  readonly CaBundle?: string | undefined;
}

function requireValid({ Endpoint, CaBundle }: JoinInput): void {
  if (Endpoint !== undefined && !URL.canParse(Endpoint)) throw validationError('Endpoint is not a URL.');
  if (CaBundle !== undefined && onlyCertificates(CaBundle) !== CaBundle)
    throw validationError('CaBundle must have certificates in PEM, and nothing else.');
}

/**
 * Returns what custodians must know about a request's endpoint and CA. Throws ValidationException if either
 * is invalid.
 */
export function joinEffects(input: JoinInput): readonly string[] {
  requireValid(input);
  const { Endpoint, CaBundle = '' } = input;
  return [
    ...(Endpoint === undefined ? [] : [`Direct the owner's calls to ${Endpoint}, which sees their data.`]),
    ...certificatesIn(CaBundle).map(
      ({ fingerprint256 }) => `Make the owner trust the CA with SHA-256 ${fingerprint256}.`,
    ),
  ];
}

/** Returns the endpoint and the CA of a join file. Rejects with ValidationException if either is invalid. */
export async function joinAddress({ server }: OperatorParts, input: JoinInput) {
  requireValid(input);
  const { endpoint, ca } = await server.remoteEndpoint(input.Endpoint);
  return { endpoint, ca: input.CaBundle ?? ca };
}

/** Returns the text of a join file. Rejects with ValidationException if the endpoint or the CA is invalid. */
export async function formatJoinFile(
  parts: OperatorParts,
  input: JoinInput,
  { id, name }: { readonly id: string; readonly name: string },
  keys: { readonly administrator?: NewAccessKey; readonly root: NewAccessKey },
): Promise<string> {
  const { server, tree } = parts;
  const { endpoint, ca } = await joinAddress(parts, input);
  // Omit the audit log's key if no signed checkpoint is available. Damage to the log's Merkle tree must not
  // keep a tenant from replacing a lost access key.
  const checkpoint = (await tree.status()).checkpoint ?? (await tree.confirmed().catch(() => undefined));
  const keyOf = (key?: NewAccessKey) => key && { accessKeyId: key.accessKeyId, secretAccessKey: key.secret };
  const file = {
    format: JOIN_FORMAT,
    account: id,
    name,
    endpoint,
    region: server.region,
    ca,
    logKey: checkpoint?.key,
    administrator: keyOf(keys.administrator),
    root: keyOf(keys.root),
  };
  return `${JSON.stringify(file, null, 2)}\n`;
}
