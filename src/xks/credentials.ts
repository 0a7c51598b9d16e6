/**
 * Creates, looks up and revokes the credentials with which AWS KMS signs its calls to an XKS (external key
 * store) proxy. They are stored apart from access keys, so they cannot sign calls to the main API, and access
 * keys cannot sign calls to a proxy.
 */

import type { Caller } from '@lockholm/base/aws/call';
import { PARTITION } from '@lockholm/base/ids';
import { type Binding, encodeBinding } from '@lockholm/keys/engine/protocol/binding';
import type { Engine } from '@lockholm/keys/engine/protocol/messages';
import { newAccessKeyId } from '@lockholm/platform/auth/access-keys';
import { type CredentialOrigin, credentialOriginOf } from '@lockholm/platform/auth/people';
import { XKS_PRINCIPAL } from '@lockholm/platform/auth/principal-of';
import type { CredentialKind } from '@lockholm/platform/auth/sigv4/signing-keys';
import { toAccountOfRow } from '@lockholm/platform/database/charges';
import type { Rows, RowsChange, Stored } from '@lockholm/platform/database/rows-contract';
import { scanAll } from '@lockholm/platform/database/scan-all';
import { defineTable, joinChanges } from '@lockholm/platform/database/table';
import { type ProxyName, proxyArn, proxyRowId, proxyTable } from './proxies.ts';

export interface ProxyCredential extends ProxyName, CredentialOrigin {
  /** The encrypted secret, in base64. */
  readonly token: string;
}

/** Returns the context to which a credential's encrypted secret is bound. */
const bindingOf = (accessKeyId: string, { account }: ProxyName): Binding => ({
  kind: 'access-key-secret',
  partition: PARTITION,
  account,
  region: '*',
  keyId: accessKeyId,
  materialId: '',
  keySpec: '',
  usage: 'xks',
  origin: '',
});

/** Keyed by access key id. A row is inserted and deleted together with a change of its proxy. */
export const credentialTable = defineTable<ProxyCredential>({
  name: 'xks-credential',
  sinceSchema: 16,
  secret: {
    kind: 'access-key-secret',
    renewal: { byOwner: 'AWS has it. Its account creates a new credential, and deletes this one.' },
  },
  backup: 'sync',
  // Access or the custody report depends on these rows, so the audit log tracks their state.
  isDeciding: true,
  onReset: 'clear',
  token: { binding: ({ id, value }) => bindingOf(id, value) },
  files: 'none',
  // Each row counts towards its account's storage limit.
  charges: toAccountOfRow,
});

/** Generates a credential. It exists once the caller commits `change`. `secret` MUST be shown only once. */
export async function newCredential(engine: Engine, { account, region, name }: ProxyName, creator: Caller) {
  const accessKeyId = newAccessKeyId('XKSA');
  const proxy = { account, region, name };
  const binding = encodeBinding(bindingOf(accessKeyId, proxy));
  const { token, secret } = await engine.call('createAccessKey', { binding });
  const change = credentialTable.insert(accessKeyId, {
    ...proxy,
    ...credentialOriginOf(creator),
    token: Buffer.from(token).toString('base64'),
  });
  return { accessKeyId, secret, change };
}

/** Yields the credentials of an account's proxies in all Regions. Rejects with RowError if one is damaged. */
export async function* listCredentials(rows: Rows, account: string): AsyncGenerator<Stored<ProxyCredential>> {
  for await (const { value: proxy } of scanAll(rows, proxyTable, `${account}/`))
    for (const { accessKeyId } of proxy.credentials) {
      const credential = await rows.get(credentialTable, accessKeyId);
      if (credential !== undefined) yield credential;
    }
}

/** Returns a credential's creation time from its proxy's row, or 0 if the proxy has just been deleted. */
export async function findCreation(rows: Rows, { id, value }: Stored<ProxyCredential>): Promise<number> {
  const proxy = await rows.get(proxyTable, proxyRowId(value));
  return proxy?.value.credentials.find(({ accessKeyId }) => accessKeyId === id)?.created ?? 0;
}

/** Returns the change that deletes these credentials, and takes them off the lists of their proxies. */
export async function revocationOf(
  rows: Rows,
  revoked: readonly Stored<ProxyCredential>[],
): Promise<RowsChange> {
  const changes = revoked.map(credentialTable.delete);
  for (const rowId of new Set(revoked.map(({ value }) => proxyRowId(value)))) {
    const proxy = await rows.get(proxyTable, rowId);
    if (proxy === undefined) continue;
    const credentials = proxy.value.credentials.filter(
      (each) => !revoked.some(({ id }) => id === each.accessKeyId),
    );
    changes.push(proxyTable.update(proxy, { ...proxy.value, credentials }));
  }
  return joinChanges(changes);
}

export const proxyCredentials: CredentialKind<ProxyCredential> = {
  table: credentialTable,
  binding: bindingOf,
  async findSigner({ id: accessKeyId, value }) {
    const arn = proxyArn(value);
    const { account } = value;
    const names = { account, arn, sourceArn: arn, principalId: XKS_PRINCIPAL, accessKeyId };
    return {
      caller: Object.freeze({
        type: 'XksProxy',
        ...names,
        ...credentialOriginOf(value),
      }),
    };
  },
};
