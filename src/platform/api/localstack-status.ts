/**
 * Emulates LocalStack's status endpoints, on which existing scripts and Testcontainers modules wait. Only a
 * `--dev` server has them. Many scripts search the answer as text, so it has the spacing of Python's
 * `json.dumps`.
 */
import { basename } from 'node:path';
import { lockholmVersion } from '@lockholm/base/files/version';
import type { HttpHead } from '@lockholm/base/net/http-head';
import type { Reply } from './protocol.ts';

export interface StatusParts {
  readonly services: readonly string[];
  /** The path of the init file, which takes the place of LocalStack's scripts. */
  readonly init: string | null;
  /** Returns a reason if the server is not ready. */
  readonly unready: () => string | undefined;
  /** Whether the request's host name selects a bucket. Its path then names an object. */
  readonly isForBucket: (head: HttpHead) => boolean;
}

const STAGES = ['BOOT', 'START', 'READY', 'SHUTDOWN'];

/**
 * Returns the handler of the status endpoints, for a listener's `page` option. Its answers have the status
 * 503 while the server is not ready.
 */
export const localStackStatus =
  (parts: StatusParts) =>
  (head: HttpHead): Promise<Reply> | undefined => {
    const describe = findEndpoint(head);
    if (describe === undefined || parts.isForBucket(head)) return undefined;
    const isReady = parts.unready() === undefined;
    const body = spacedJson(describe(parts, isReady));
    return Promise.resolve({ status: isReady ? 200 : 503, contentType: 'application/json', body });
  };

type Endpoint = (parts: StatusParts, isReady: boolean) => object;

function findEndpoint({ path, query }: HttpHead): Endpoint | undefined {
  // This was the path before LocalStack 1.3. With another query, it is a request for the bucket `health`.
  if (path === '/health') return query === '' || query === 'reload' ? health : undefined;
  if (path === '/_localstack/health') return health;
  if (path === '/_localstack/info') return product;
  if (path === '/_localstack/init') return allStages;
  const stage = STAGES.find((name) => path.toUpperCase() === `/_LOCALSTACK/INIT/${name}`);
  return stage === undefined ? undefined : (parts, isReady) => oneStage(stage, parts, isReady);
}

/** Tools take the edition `community` to mean that LocalStack's paid features are absent. */
const product = () => ({ edition: 'community', version: lockholmVersion() });

/**
 * LocalStack calls a service `available` before its first use, and `running` afterwards. Scripts wait for
 * either word, so the answer lists each service a second time.
 */
function health({ services }: StatusParts, isReady: boolean): object {
  const all = (state: string) => Object.fromEntries(services.map((name) => [name, state]));
  if (!isReady) return { services: all('starting') };
  const features = { initScripts: 'initialized' };
  return { services: all('running'), aliases: all('available'), features, ...product() };
}

function oneStage(stage: string, { init }: StatusParts, isReady: boolean) {
  const state = isReady ? 'SUCCESSFUL' : 'RUNNING';
  const scripts = stage === 'READY' && init !== null ? [{ stage, name: basename(init), state }] : [];
  return { completed: isReady && stage !== 'SHUTDOWN', scripts };
}

function allStages(parts: StatusParts, isReady: boolean): object {
  const completed = STAGES.map((stage) => [stage, oneStage(stage, parts, isReady).completed]);
  return { completed: Object.fromEntries(completed), scripts: oneStage('READY', parts, isReady).scripts };
}

/** Returns JSON on one line, with a space after each colon and comma. */
function spacedJson(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(spacedJson).join(', ')}]`;
  if (typeof value !== 'object' || value === null) return JSON.stringify(value);
  const members = Object.entries(value).map(([name, each]) => `${JSON.stringify(name)}: ${spacedJson(each)}`);
  return `{${members.join(', ')}}`;
}
