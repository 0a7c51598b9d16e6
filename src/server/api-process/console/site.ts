/** Serves the console's built files. They are held in memory, so no request names a path on disk. */
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { extname, join } from 'node:path';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import type { HttpHead } from '@lockholm/base/net/http-head';
import { programFolder } from '@lockholm/base/program-file';
import type { Reply } from '@lockholm/platform/api/protocol';
import type { ConsoleConfig } from './config.ts';

/** The folder of the built files, which is the same in a source checkout and in an installation. */
const BUILT = join(programFolder, '..', 'console', 'dist');
const INDEX = '/index.html';
const TYPES: Readonly<Record<string, string>> = {
  '.css': 'text/css; charset=utf-8',
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.md': 'text/plain; charset=utf-8',
  '.svg': 'image/svg+xml',
};

/** The Content Security Policy. `connect-src` is last, so that a source can be appended. */
const POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  'font-src data:',
  "img-src 'self' data:",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
  "require-trusted-types-for 'script'",
  'trusted-types xml',
  "connect-src 'self'",
].join('; ');

/**
 * Returns the headers of every response of the console's listener. The only other site that the page may call
 * is the single sign-on provider.
 */
export const securityHeaders = ({ oidc }: ConsoleConfig) =>
  Object.entries({
    'Content-Security-Policy': oidc === undefined ? POLICY : `${POLICY} ${new URL(oidc.issuer).origin}`,
    'Cross-Origin-Opener-Policy': 'same-origin',
    'Cross-Origin-Resource-Policy': 'same-origin',
    'Referrer-Policy': 'no-referrer',
    'X-Content-Type-Options': 'nosniff',
  });

interface BuiltFile {
  readonly plain: Buffer;
  compressed?: Promise<Buffer>;
}

const text = (status: number, body: string): Reply => ({
  status,
  contentType: 'text/plain; charset=utf-8',
  body,
  headers: ['Cache-Control', 'no-store'],
});

/**
 * A script that reloads the page. The header `Refresh` would not reload an address with a fragment, such as a
 * sign-in link.
 */
const RELOAD = '/assets/reload.js';
const reload: Reply = {
  ...text(200, 'setTimeout(() => location.reload(), 3000);'),
  contentType: 'text/javascript',
};
const notBuilt: Reply = {
  ...text(
    503,
    `<!doctype html><html lang="en"><title>Lockholm</title><script src="${RELOAD}"></script>
<h1>The console is not built yet</h1>
<p><code>npm run up</code> builds it in the background, and so does <code>npm run console</code>. This page waits for it.`,
  ),
  contentType: 'text/html; charset=utf-8',
};

/**
 * Whether another site has navigated to the console. The server reports this in Server-Timing, because that
 * is the only response header that a page's script can read. The Referer is not enough, because the other
 * site can hide it.
 */
const isFromOtherPage = (head: HttpHead): boolean => head.get('sec-fetch-site')?.endsWith('-site') === true;

/** Answers requests for the console's page, assets and configuration. */
export class ConsoleSite {
  readonly #config: () => ConsoleConfig;
  #files = new Map<string, BuiltFile>();
  /** The modification time of index.html. In a source checkout, a new build can appear at any time. */
  #builtAt: number | undefined;

  constructor(config: () => ConsoleConfig) {
    this.#config = config;
  }

  /**
   * Answers a GET or HEAD. The page does its own routing, so every path that is not an asset gets the index.
   */
  async answer(head: HttpHead): Promise<Reply> {
    if (head.path === '/console.json')
      return { ...text(200, JSON.stringify(this.#config())), contentType: 'application/json' };
    if (head.path === RELOAD) return reload;
    const isAsset = head.path.startsWith('/assets/');
    const path = isAsset ? head.path : INDEX;
    if (!isAsset || this.#builtAt === undefined) this.#reload();
    const file = this.#files.get(path);
    if (file === undefined) return isAsset ? text(404, 'The console has no such file.\n') : notBuilt;
    const isCompressed = /\bgzip\b/.test(head.get('accept-encoding') ?? '');
    if (isCompressed) file.compressed ??= promisify(gzip)(file.plain);
    const bytes = (isCompressed && (await file.compressed)) || file.plain;
    return {
      status: 200,
      contentType: TYPES[extname(path)] ?? 'application/octet-stream',
      headers: [
        // The name of an asset contains a hash of its content.
        ...['Cache-Control', isAsset ? 'max-age=31536000, immutable' : 'no-store', 'Vary', 'Accept-Encoding'],
        ...(!isAsset && isFromOtherPage(head) ? ['Server-Timing', 'other-page'] : []),
        ...(isCompressed ? ['Content-Encoding', 'gzip'] : []),
      ],
      body: '',
      stream: { length: bytes.length, chunks: [bytes], close: async () => undefined },
    };
  }

  #reload(): void {
    const read = (path: string) => [path, { plain: readFileSync(join(BUILT, path)) }] as const;
    try {
      const { mtimeMs } = statSync(join(BUILT, INDEX));
      if (mtimeMs === this.#builtAt) return;
      const assets = readdirSync(join(BUILT, 'assets')).map((name) => `/assets/${name}`);
      this.#files = new Map([INDEX, ...assets].map(read));
      this.#builtAt = mtimeMs;
    } catch (error) {
      // The build is missing, or is being replaced.
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    }
  }
}
