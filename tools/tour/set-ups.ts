/** The tour's servers, each with its declared set-up: a US provider, and a German customer. */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { CreateBucketCommand } from '@aws-sdk/client-s3';
import { FIRST_ACCOUNT } from '../../src/base/ids.ts';
import { credentialsSection } from '../../src/operator/accounts/aws-files.ts';
import { PROVIDERS_BUCKET } from './common/arrangement.ts';
import { freePort, type Server, serve, startHsmHost } from './common/server.ts';
import { clientsOf } from './tenant/clients.ts';

type Facts = readonly Readonly<Record<string, string>>[];

/** The machine belongs to those who run the server, and the customer is under German law. */
const common: Facts = [
  { fact: 'provider', party: 'root', host: 'this' },
  { fact: 'party', party: 'the customer', kind: 'tenant', owner: 'tenant' },
  { fact: 'jurisdiction', party: 'owner', jurisdiction: 'DE' },
];
const atProvider: Facts = [...common, { fact: 'jurisdiction', party: 'operator', jurisdiction: 'US' }];

async function withSettings(folder: string, name: string, facts: Facts, more: object = {}) {
  const by = { 'declared-by': 'the tour', 'declared-at': new Date().toISOString().slice(0, 10) };
  const config = join(folder, `${name}.yaml`);
  await writeFile(config, JSON.stringify({ ...more, facts: facts.map((fact) => ({ ...fact, ...by })) }));
  return { data: join(folder, name), config };
}

export const startProvider = async (folder: string, hasConsole: boolean): Promise<Server> =>
  serve({ ...(await withSettings(folder, 'data', atProvider)), hasConsole });

/**
 * A server keeps all its HSMs in one place, so HSMs on the customer's machine need a second server of the
 * provider.
 */
export async function startProviderWithOwnHsms(folder: string): Promise<Server> {
  const hsms = join(folder, 'own-hsms');
  const facts = [
    ...atProvider,
    { fact: 'root', party: 'the customer', host: 'localhost' },
    { fact: 'provider', party: 'the customer', host: 'localhost' },
  ];
  const settings = {
    machines: [
      {
        kind: 'hsm-host',
        address: await startHsmHost(hsms),
        key: join(hsms, 'hsm-host-key'),
        exclusive: true,
      },
    ],
    'hsm-port': await freePort(),
  };
  return serve(await withSettings(folder, 'second', facts, settings));
}

/** Starts the customer's own server, which keeps its objects in a bucket of the provider. */
export async function startOwnServer(folder: string, provider: Server): Promise<Server> {
  const clients = clientsOf(provider);
  await clients.s3.send(new CreateBucketCommand({ Bucket: PROVIDERS_BUCKET }));
  clients.close();
  const credentials = join(folder, 'bucket-credentials');
  await writeFile(credentials, credentialsSection('default', provider.credentials), { mode: 0o600 });
  const facts = [
    ...common,
    { fact: 'selfhosted', account: FIRST_ACCOUNT },
    { fact: 'party', party: 'the provider', kind: 'bucket-provider', owner: 'the provider' },
    { fact: 'jurisdiction', party: 'the provider', jurisdiction: 'US' },
  ];
  const settings = {
    objects: `s3://${PROVIDERS_BUCKET}/objects`,
    'objects-endpoint': provider.endpoint,
    'objects-credentials': credentials,
  };
  return serve(await withSettings(folder, 'own', facts, settings));
}

/** Starts a server of the customer that keeps everything on its own disk, or starts it again. */
export const startServerOnPremises = async (folder: string): Promise<Server> =>
  serve(
    await withSettings(folder, 'on-premises', [...common, { fact: 'selfhosted', account: FIRST_ACCOUNT }]),
  );
