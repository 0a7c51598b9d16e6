/** npm run docs: builds the documentation's site into site/dist/. With `-- --serve`, it then serves the site on loopback. */
import { runInForeground } from '../bootstrap/foreground.mjs';
import { ensureInstalled, ensurePackageInstalled } from '../bootstrap/install.mjs';
import { Failure, inRoot, main } from '../bootstrap/project.mjs';

await main(async () => {
  const args = process.argv.slice(2);
  if (args.some((arg) => arg !== '--serve')) throw new Failure('Usage: npm run docs [-- --serve]');
  await ensureInstalled();
  await ensurePackageInstalled('site');
  runInForeground('site generator', [inRoot('site', 'build.mjs'), ...args]);
});
