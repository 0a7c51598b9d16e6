/**
 * npm run docs: builds the documentation's site into site/dist/.
 *   --serve       then serves the site on loopback
 *   --pictures    redraws the pictures in docs/images/ instead
 */
import { pathToFileURL } from 'node:url';
import { ensurePackageInstalled } from '../bootstrap/install.mjs';
import { Failure, inRoot, main } from '../bootstrap/project.mjs';
import { drawPictures } from './pictures.ts';

await main(async () => {
  const option = process.argv.slice(2).join(' ');
  if (!['', '--serve', '--pictures'].includes(option))
    throw new Failure('Usage: npm run docs [-- --serve | --pictures]');
  await ensurePackageInstalled('site');
  if (option === '--pictures') await drawPictures();
  // The site is a package of its own, so it can be loaded only after that install.
  else await import(pathToFileURL(inRoot('site', 'build.mjs')).href);
});
