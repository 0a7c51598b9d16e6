/**
 * Loads the server's public configuration, and takes the initial Region from the first segment of the URL's
 * path. If the URL has no Region, importing this module inserts one.
 */
import type { ConsoleConfig } from '../../../src/server/processes/api-process/console/config.ts';

export const server: ConsoleConfig = await (await fetch('/console.json')).json();

const [, first = ''] = location.pathname.split('/');
const isRegion = /^[a-z]{2,4}(?:-[a-z]+){1,2}-[0-9]{1,2}$/.test(first);

/** The Region in the URL when the console loaded, or else the server's first Region. */
export const initialRegion = isRegion ? first : (server.regions[0] ?? 'us-east-1');

if (!isRegion)
  history.replaceState(null, '', `/${initialRegion}${location.pathname}${location.search}${location.hash}`);
