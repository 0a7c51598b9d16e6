/**
 * Lockholm is in no registry, so anyone could publish a package under its name. A page, an example or a
 * message that installs that name would run their code. Once a registry has Lockholm, remove its row here.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { projectFiles, read } from './source.ts';

/** For each kind of registry, a command that fetches from it. The group has the command's arguments. */
const fetches = {
  npm: /\b(?:(?:npm|pnpm|yarn|bun) (?:i|install|add|exec|dlx)|npx|bunx) ([^`\n]*)/g,
  python: /\b(?:pip[3x]?|conda|micromamba) install ([^`\n]*)/g,
  system: /\b(?:apt|apt-get|dnf|apk|brew|snap) (?:install|add) ([^`\n]*)/g,
  images: /\b(?:docker|podman) pull ([^`\n]*)/g,
};

/** The name of a package, with any scope or version. A path or a `.tgz` file is not one. */
const packageName = /^(?:@[\w-]+\/)?@?lockholm(?:[@=:/].*|-[a-z-]+)?$/;
/** An image or a chart at a host. Pages use example.com for the reader's own registry. */
const hostedName = /\b(?:ghcr\.io|docker\.io|quay\.io|ecr\.aws|oci:\/)\/[\w./-]*lockholm/g;

function unpublishedNames(text: string): string[] {
  const words = Object.values(fetches)
    .flatMap((command) => [...text.replaceAll('\\\n', ' ').matchAll(command)])
    .flatMap(([, rest = '']) => rest.split(/[\s'";,]+/));
  return [...words.filter((word) => packageName.test(word)), ...(text.match(hostedName) ?? [])];
}

test('an install by name is found, and one of a file is not', () => {
  for (const line of [
    'Run `npm install --save-dev lockholm` first.',
    'pnpm add \\\n  lockholm@1.2.3',
    'npx lockholm serve',
    'npm i @lockholm/cli',
    'pip install lockholm==1.2.3',
    'brew install lockholm',
    'docker pull lockholm:1.2.3',
    'image: ghcr.io/acme/lockholm:1.2.3',
    'helm install keys oci://charts.acme.test/lockholm',
  ]) {
    assert.equal(unpublishedNames(line).length, 1, line);
  }
  assert.deepEqual(unpublishedNames('npm install ./lockholm-1.2.3-linux-x64.tgz'), []);
  assert.deepEqual(unpublishedNames('image: registry.example.com/lockholm:1.2.3'), []);
});

test('no page, example or message tells users to install Lockholm from a registry', () => {
  const texts = projectFiles().filter((path) =>
    /\.md$|^(?:examples|packaging|src|console\/src|tools\/bootstrap)\//.test(path),
  );
  assert.ok(texts.includes('docs/getting-started/installation.md'));
  assert.deepEqual(
    texts.flatMap((path) => unpublishedNames(read(path)).map((name) => `${path}: ${name}`)),
    [],
  );
});
