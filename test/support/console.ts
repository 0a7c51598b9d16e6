/** A server with its console, and Chromium. Call `await requirePrograms('chromium')` first. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, type TestContext } from 'node:test';
import { AwsClient } from 'aws4fetch';
import axe from 'axe-core';
import { type Browser, chromium, type Page } from 'playwright-core';
import { findOnPath } from './programs.ts';
import { type ServerOptions, startServer, type TestServer } from './server.ts';

export interface Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
}

export const REGION = 'us-east-1';
/** Longer than any page takes on a busy machine. */
const TIMEOUT_MS = 60_000;
const WIDTHS = { phone: 375, tablet: 820, desktop: 1400 };

/**
 * Chromium renders the popups of its address bar as web pages for each new profile, which costs two seconds
 * of CPU per test. Only the last `--disable-features` counts, so the list repeats those that Playwright
 * disables.
 */
const DISABLED_FEATURES = [
  'WebUIOmniboxPopup,WebUIOmniboxAimPopup,WebUIOmniboxFullPopup',
  'AvoidUnnecessaryBeforeUnloadCheckSync,AvoidCorsURLLoaderRestartOnRedirect,DestroyProfileOnBrowserClose',
  'HttpsUpgrades,HttpsFirstBalancedModeAutoEnable,LensOverlay,MediaRouter,PaintHolding',
  'SuppressFullscreenFromUnfocusedView,ThirdPartyStoragePartitioning',
  'OptimizationHints,NetworkTimeServiceQuerying,AimEnabled,PreconnectToSearch',
];

/**
 * Most pages live for seconds, so optimizing their code costs more than it saves. Without a graphics card,
 * Chromium would emulate one.
 */
const CPU_SAVING_FLAGS = ['--disable-gpu', '--js-flags=--no-maglev --no-turbofan'];

/** Prefers Chromium's headless shell, which has the same engine and does not draw a browser window. */
export const launchBrowser = (): Promise<Browser> =>
  chromium.launch({
    executablePath: findOnPath('chromium-headless-shell') ?? findOnPath('chromium') ?? 'chromium',
    args: [...CPU_SAVING_FLAGS, `--disable-features=${DISABLED_FEATURES.join()}`],
  });

/** Starts a server and a browser for the whole file, and stops them after its tests. */
export async function startConsole(options: ServerOptions = {}) {
  const [server, browser] = await Promise.all([
    startServer({ ...options, args: ['--console-listen', '127.0.0.1:0', ...(options.args ?? [])] }),
    launchBrowser(),
  ]);
  after(() => Promise.all([browser.close(), server.stop()]));
  const url = await consoleUrlOf(server);
  const root = rootCredentials(server);

  /**
   * Opens an empty tab in a new profile. The test fails if it breaks the policy, throws, or leaves `origins`,
   * unless that is `expected`.
   */
  async function newPage(t: TestContext, origins: readonly string[] = [], expected?: RegExp): Promise<Page> {
    const context = await browser.newContext({
      viewport: { width: WIDTHS.desktop, height: 900 },
      reducedMotion: 'reduce',
    });
    context.setDefaultTimeout(TIMEOUT_MS);
    const problems: string[] = [];
    context.on('weberror', (error) => problems.push(`uncaught: ${error.error().stack}`));
    context.on('console', (message) => {
      if (/Content Security Policy|Trusted/.test(message.text())) problems.push(message.text());
    });
    context.on('request', (request) => {
      const { origin, protocol } = new URL(request.url());
      if (protocol !== 'data:' && ![url, ...origins].includes(origin))
        problems.push(`request to ${request.url()}`);
    });
    t.after(async () => {
      await context.close();
      assert.deepEqual(
        problems.filter((problem) => !expected?.test(problem)),
        [],
      );
    });
    return context.newPage();
  }

  /**
   * Opens a page such as `/keys`, and signs in. An access key is kept in memory, so `page.goto` signs out.
   */
  async function open(t: TestContext, path: string, credentials = root): Promise<Page> {
    const page = await newPage(t);
    await page.goto(`${url}/${REGION}${path}`);
    await signIn(page, credentials);
    return page;
  }

  return { server, browser, url, root, newPage, open, ...apiOf(server, root) };
}

/** Returns the console's address, to which the API's root sends a browser. */
export async function consoleUrlOf({ endpoint }: TestServer): Promise<string> {
  const { headers } = await fetch(endpoint, { headers: { accept: 'text/html' }, redirect: 'manual' });
  return new URL(headers.get('location') ?? '').origin;
}

export function rootCredentials({ credentialsFile }: TestServer): Credentials {
  const text = readFileSync(credentialsFile, 'utf8');
  return {
    accessKeyId: /aws_access_key_id *= *(\S+)/.exec(text)?.[1] ?? '',
    secretAccessKey: /aws_secret_access_key *= *(\S+)/.exec(text)?.[1] ?? '',
  };
}

/** Returns the credentials in a response of IAM or STS. */
export function credentialsIn(xml: string): Credentials {
  const [accessKeyId = '', secretAccessKey = '', sessionToken = ''] = [
    'AccessKeyId',
    'SecretAccessKey',
    'SessionToken',
  ].map((name) => xml.split(`<${name}>`)[1]?.split('<')[0]);
  return { accessKeyId, secretAccessKey, sessionToken };
}

/** Calls that prepare and check what the console shows. They throw unless they succeed. */
export function apiOf({ endpoint }: Pick<TestServer, 'endpoint'>, credentials: Credentials) {
  async function request(service: string, path: string, init: RequestInit = {}): Promise<string> {
    const client = new AwsClient({ ...credentials, service, region: REGION, retries: 0 });
    const response = await client.fetch(endpoint + path, { ...init, aws: { allHeaders: true } });
    const text = await response.text();
    assert.ok(response.ok, text);
    return text;
  }

  /** `json('kms', 'TrentService.CreateKey', {})` */
  async function json<Output = unknown>(
    service: string,
    target: string,
    input: object = {},
  ): Promise<Output> {
    const headers = { 'content-type': 'application/x-amz-json-1.1', 'x-amz-target': target };
    return JSON.parse(
      (await request(service, '/', { method: 'POST', headers, body: JSON.stringify(input) })) || '{}',
    );
  }

  /** `query('iam', 'CreateUser', { UserName })` returns the XML. */
  const query = (service: string, Action: string, input: Record<string, string> = {}): Promise<string> =>
    request(service, '/', {
      method: 'POST',
      headers: { 'content-type': 'application/x-www-form-urlencoded' },
      body: `${new URLSearchParams({ Action, ...input })}`,
    });

  /** Creates a user that is allowed only these actions, and returns its access key. */
  async function createUser(UserName: string, actions: readonly string[]): Promise<Credentials> {
    await query('iam', 'CreateUser', { UserName });
    const Statement = [{ Effect: 'Allow', Action: actions, Resource: '*' }];
    const PolicyDocument = JSON.stringify({ Version: '2012-10-17', Statement });
    if (actions.length > 0)
      await query('iam', 'PutUserPolicy', { UserName, PolicyName: 'rights', PolicyDocument });
    return credentialsIn(await query('iam', 'CreateAccessKey', { UserName }));
  }

  return { request, json, query, createUser };
}

/** Fills in the sign-in form, on its page or in its dialog. */
export async function signIn(page: Page, { accessKeyId, secretAccessKey }: Credentials): Promise<void> {
  const secret = page.getByLabel('Secret access key', { exact: true });
  await page.getByRole('textbox', { name: 'Access key ID' }).fill(accessKeyId);
  await secret.fill(secretAccessKey);
  await secret.press('Enter');
  await secret.waitFor({ state: 'detached' });
}

/** Goes to a page such as `/keys` without a reload, so that the user stays signed in. */
export async function goTo(page: Page, path: string): Promise<void> {
  const target = JSON.stringify(`/${REGION}${path}`);
  await page.evaluate(`history.pushState(null, '', ${target}); dispatchEvent(new PopStateEvent('popstate'))`);
}

/** Fails if axe has a serious or critical finding. */
export async function checkAccessibility(page: Page): Promise<void> {
  if (await page.evaluate('typeof axe === "undefined"')) await page.evaluate(axe.source);
  const violations: axe.Result[] = await page.evaluate(
    'axe.run({ resultTypes: ["violations"], preload: false }).then(({ violations }) => violations)',
  );
  const serious = violations
    .filter(({ impact }) => impact === 'serious' || impact === 'critical')
    .flatMap(({ id, nodes }) => nodes.map(({ html, failureSummary }) => `${id}: ${html}\n${failureSummary}`));
  assert.deepEqual(serious, []);
}

/** If CONSOLE_SCREENSHOTS names a folder, saves the page there in three widths, and in dark mode. */
async function saveScreenshots(page: Page, name: string): Promise<void> {
  const folder = process.env.CONSOLE_SCREENSHOTS;
  if (folder === undefined) return;
  const save = async (variant: string) => {
    // The layout follows the width after a few frames.
    await page.waitForTimeout(400);
    await page.evaluate('scrollTo(0, 0)');
    await page.screenshot({ path: join(folder, `${name}-${variant}.png`), fullPage: true });
  };
  const navigation = page.getByRole('button', { name: /^Close side navigation/ });
  const hadNavigation = await navigation.isVisible();
  for (const [variant, width] of Object.entries(WIDTHS)) {
    await page.setViewportSize({ width, height: 900 });
    await save(variant);
  }
  // The phone's width has closed the navigation, which the rest of the test may need.
  if (hadNavigation && !(await navigation.isVisible()))
    await page.getByRole('button', { name: /^Open side navigation/ }).dispatchEvent('click');
  await page.emulateMedia({ colorScheme: 'dark' });
  await save('dark');
  await page.emulateMedia({ colorScheme: 'light' });
}

/** Fails if the page names a guide by its path without linking to it. Commands and data are exempt. */
async function checkGuideLinks(page: Page): Promise<void> {
  const unlinked = await page.evaluate(`[...document.querySelectorAll('body :not(a, a *, pre *, code)')]
    .flatMap((element) => [...element.childNodes].map((node) => node.nodeValue ?? ''))
    .filter((text) => /[ (]docs[/][a-z-]+[/][a-z0-9-]+[.]md/.test(text))`);
  assert.deepEqual(unlinked, []);
}

/** The checks that every page gets, once its content has loaded. */
export async function checkPage(page: Page, name: string): Promise<void> {
  await checkGuideLinks(page);
  await checkAccessibility(page);
  await saveScreenshots(page, name);
}
