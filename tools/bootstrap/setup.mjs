/** npm run setup: installs what bin/lockholm needs. Unlike `npm ci`, it is safe beside a running server. */
import { ensureProgramInstalled } from './install.mjs';
import { main } from './project.mjs';

await main(ensureProgramInstalled);
