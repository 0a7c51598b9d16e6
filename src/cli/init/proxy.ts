/** Fills a server's proxy settings from the environment of `lockholm init`: docs/operate/proxies.md. */
import { statSync } from 'node:fs';
import {
  environmentProxies,
  hasCredentials,
  hasProxy,
  PROXY_URL_FORM,
  type Proxies,
  parseProxyUrl,
} from '../../base/net/proxy.ts';
import { proxyRows } from '../../server/settings/proxy.ts';
import { EXIT_USAGE, Failure } from '../failure.ts';
import { quoteForShell } from '../output.ts';
import type { Answers } from './questions.ts';

/** Returns the proxies as answers, by the keys of their settings. Empty settings are left out. */
export function proxyAnswers({ httpsProxy, httpProxy, proxyBypass }: Proxies): Answers {
  return {
    ...(httpsProxy !== null && { 'https-proxy': httpsProxy }),
    ...(httpProxy !== null && { 'http-proxy': httpProxy }),
    ...(proxyBypass.length > 0 && { 'proxy-bypass': proxyBypass.join() }),
  };
}

/**
 * Adds the answers from HTTPS_PROXY, HTTP_PROXY and NO_PROXY that `given` lacks. NO_PROXY has no effect
 * without a proxy, and is then left out. Throws Failure if a variable that it uses is invalid.
 */
export function withEnvironmentProxies(given: Answers): Answers {
  const proxies = environmentProxies();
  if (!hasProxy(proxies) && !('https-proxy' in given || 'http-proxy' in given)) return given;
  const answers = { ...proxyAnswers(proxies), ...given };
  for (const [key, variable] of Object.entries({
    'https-proxy': 'HTTPS_PROXY',
    'http-proxy': 'HTTP_PROXY',
  })) {
    const url = answers[key];
    if (url !== undefined && parseProxyUrl(url) === undefined)
      throw new Failure(
        `${variable} must be ${PROXY_URL_FORM}. If the server needs no proxy, unset the variable.`,
        EXIT_USAGE,
      );
  }
  return answers;
}

/** Whether one of the proxies' URLs has credentials, and every user can read the configuration file. */
export const exposesPassword = (file: string, proxies: readonly (string | null)[]): boolean =>
  proxies.some(hasCredentials) && (statSync(file).mode & 0o004) !== 0;

/** Throws Failure if writing these URLs to the configuration file would expose a password. */
export function requirePrivateFile(file: string, proxies: readonly (string | null)[]): void {
  if (exposesPassword(file, proxies))
    throw new Failure(
      `Every user can read ${file}, so it cannot keep the proxy's password. Make sure that the server's user ` +
        `or group owns the file, and run: chmod o-rwx ${quoteForShell(file)}`,
      EXIT_USAGE,
    );
}

/** Replaces the credentials in the URLs of `answers`, wherever `text` has those URLs, for display. */
export function hideProxyCredentials(text: string, answers: Answers): string {
  let shown = text;
  for (const { key, isSecret } of proxyRows) {
    const given = answers[key];
    const url = isSecret && given !== undefined ? parseProxyUrl(given) : undefined;
    if (given !== undefined && url !== undefined && (url.username || url.password))
      shown = shown.replaceAll(given, () => `${url.protocol}//USER:PASSWORD@${url.host}`);
  }
  return shown;
}
