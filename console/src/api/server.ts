/**
 * Loads the server's public configuration, and takes the initial Region from the first segment of the URL's
 * path. If the URL has no Region, importing this module inserts one.
 */
import type { ConsoleConfig } from '../../../src/server/api-process/console/config.ts';

export const server: ConsoleConfig = await (await fetch('/console.json')).json();

/** Returns the server's time in whole seconds, as milliseconds since the epoch. The browser's may differ. */
export async function serverTime(): Promise<number> {
  const { headers } = await fetch('/console.json', { cache: 'no-store' });
  return Date.parse(headers.get('date') ?? '') || Date.now();
}

const [, first = ''] = location.pathname.split('/');
const isRegion = /^[a-z]{2,4}(?:-[a-z]+){1,2}-[0-9]{1,2}$/.test(first);

/** The Region in the URL when the console loaded, or else the server's first Region. */
export const initialRegion = isRegion ? first : (server.regions[0] ?? 'us-east-1');

if (!isRegion)
  history.replaceState(null, '', `/${initialRegion}${location.pathname}${location.search}${location.hash}`);

/**
 * The Regions on offer if the server serves all Regions. The user can type any other Region into the URL.
 */
const COMMON_REGIONS = [
  'us-east-1 us-east-2 us-west-1 us-west-2 ca-central-1 sa-east-1',
  'eu-central-1 eu-central-2 eu-north-1 eu-south-1 eu-west-1 eu-west-2 eu-west-3',
  'ap-northeast-1 ap-northeast-2 ap-south-1 ap-southeast-1 ap-southeast-2',
].flatMap((line) => line.split(' '));

/** The Regions among which the user can choose. */
export const offeredRegions =
  server.regions.length > 0 ? server.regions : [...new Set([...COMMON_REGIONS, initialRegion])];
