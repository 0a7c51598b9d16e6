/** What the server publishes about itself, and the Region that the address selects. */
import type { ConsoleConfig } from '../../../src/server/console/config.ts';

export const server: ConsoleConfig = await (await fetch('/console.json')).json();

const [, first = ''] = location.pathname.split('/');
const isRegion = /^[a-z]{2,4}(?:-[a-z]+){1,2}-[0-9]{1,2}$/.test(first);

/** The Region of the first address. An address without one gets the server's first Region. */
export const initialRegion = isRegion ? first : (server.regions[0] ?? 'us-east-1');

if (!isRegion)
  history.replaceState(null, '', `/${initialRegion}${location.pathname}${location.search}${location.hash}`);
