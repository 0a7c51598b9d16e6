/**
 * Recognizes well-known hosted identity providers. Operators often declare that they run such a provider
 * themselves, which would hide its company, and the government that can compel that company, from the custody
 * report. The list is not complete.
 */

const companies = new Map([
  ['amazonaws.com', 'Amazon'],
  ['auth0.com', 'Okta'],
  ['azure.com', 'Microsoft'],
  ['githubusercontent.com', 'GitHub'],
  ['gitlab.com', 'GitLab'],
  ['google.com', 'Google'],
  ['googleapis.com', 'Google'],
  ['microsoftonline.com', 'Microsoft'],
  ['okta.com', 'Okta'],
  ['windows.net', 'Microsoft'],
]);

/** Returns the company whose domain the issuer is in, if known. `issuer` is a URL without its scheme. */
export function companyBehind(issuer: string): string | undefined {
  const [host = ''] = issuer.toLowerCase().split(/[/: ]/);
  return [...companies].find(([domain]) => `.${host}`.endsWith(`.${domain}`))?.[1];
}
