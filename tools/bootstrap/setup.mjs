/** npm run setup: installs and builds bin/lockholm. Unlike `npm ci`, it is safe beside a running server. */
import { ensureProgramInstalled } from './install.mjs';
import { cloneProgram } from './program.mjs';
import { main } from './project.mjs';

await main(async () => {
  await ensureProgramInstalled();
  await cloneProgram();
});
