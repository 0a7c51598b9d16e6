/** The image, built and run with Podman, with the commands of its guide. */
import { test } from 'node:test';
import { requireNamespaces } from '../../support/programs.ts';
import { testGuide } from './containers/guide.ts';
import { builtImages } from './containers/images.ts';
import { enterNamespaces } from './containers/namespaces.ts';
import { shell } from './containers/shell.ts';

await requireNamespaces('iptables', 'cni-plugins', 'podman', 'mmdebstrap', 'micromamba');
const images = await builtImages();
await enterNamespaces();
await shell(`. '${import.meta.dirname}/containers/podman.sh'; podman load --input '${images.lockholm}'`);

test("the guide's commands on Podman", (t) => testGuide(t, 'podman'));
