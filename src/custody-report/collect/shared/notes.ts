/**
 * What the collector finds besides facts. The custody rules see neither notes nor warnings, so these cannot
 * change an answer. ../../present/notes/collector-notes.ts has their wording. Times are milliseconds since
 * the epoch.
 */

import type { Fact } from '@lockholm/custody-rules/facts';

/** A finding about one subject. `arn` is that of a key or bucket. */
export type Note =
  /** The audit log records a read for which the search of the policies finds no path. That is a bug. */
  | { readonly kind: 'unexplained-read'; readonly arn: string; readonly origin: string }
  /** Somebody has read the resource through a presigned URL. */
  | { readonly kind: 'presigned-read'; readonly arn: string; readonly last: number }
  /** The XKS proxies with these ARNs expose the key now. */
  | { readonly kind: 'xks-key'; readonly arn: string; readonly proxies: readonly string[] }
  /** A provider has used the key through an XKS proxy. */
  | { readonly kind: 'xks-use'; readonly arn: string; readonly first: number; readonly last: number }
  /** External object storage has had encrypted content. `endpoint` is undefined in a tenant's report. */
  | { readonly kind: 'content-provider'; readonly endpoint: string | undefined; readonly since: number }
  /** The subject came from another system. `because` is the reason in the `unproven` fact about it. */
  | { readonly kind: 'migration'; readonly source: string; readonly because: string };

/** A finding about the server, which concerns every subject. */
export type Warning =
  /** A theft was reported, and an account has not been secured since. */
  | { readonly kind: 'theft'; readonly reported: number }
  /** The data folder was created with `--dev`. */
  | { readonly kind: 'dev-folder' }
  /** A message from another part of the server: see `Sources.warnings`. */
  | { readonly kind: 'server'; readonly message: string }
  | { readonly kind: 'unreadable-audit-log' }
  /** These four are the reasons why a key host does not count as protection. */
  | { readonly kind: 'local-key-host'; readonly host: string }
  | { readonly kind: 'undeclared-key-host'; readonly host: string }
  | { readonly kind: 'seal-on-server' }
  | { readonly kind: 'root-key-was-on-server' }
  | InvalidDeclaration;

/** A declaration that was corrected or ignored. */
export interface InvalidDeclaration {
  readonly kind: 'invalid-declaration';
  readonly written: Fact;
  /** The validation error, such as `there is no account sales`. */
  readonly because: string;
  /** The worst-case reading, or undefined if the declaration is ignored. */
  readonly effectiveFact: Fact | undefined;
}
