/**
 * Collects the site's pages: README.md, and everything that its links lead to. The documents are written for
 * a repository, so they also link to source files and folders. Each of those gets a page, and the site needs
 * no other host.
 */
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { Failure, inRoot } from '../tools/bootstrap/project.mjs';

/** Matches code, which stays as it is, or else a comment or a relative link. */
const MARKUP = /^ *```.*?^ *```|`[^`]+`|(<!--.*?-->)|\]\((?!\w+:)([^)#\s]*)(?:#([^)]*))?\)/gms;
/** Highlighting takes long, so other source files are shown as plain text. */
const HIGHLIGHTED = /^(?:examples|packaging)\/.*\.(ts|py|sh|tf|ya?ml)$/;

const read = (path) => readFileSync(inRoot(path), 'utf8');
const isImage = (path) => /\.(?:png|svg)$/.test(path);

/** Returns a heading's anchor, as GitHub makes it. */
export const slugify = (heading) =>
  heading
    .toLowerCase()
    .replace(/[^\p{L}\p{N} _-]/gu, '')
    .replaceAll(' ', '-');

/** Returns the place on the site of a file or folder of the repository. */
export function pageOf(path) {
  if (isImage(path)) return `/${path}`;
  if (path.endsWith('.md')) return `/${path.replace(/README\.md$/, 'index.md')}`;
  return `/source/${path.replaceAll('.', '-')}.md`;
}

function sourcePage(path, body) {
  return `---\nsearch: false\naside: false\nnext: false\n---\n\n# \`${path}\`\n\n${body}\n`;
}

function listFolder(path) {
  const names = readdirSync(inRoot(path)).filter((name) => !/^(?:\.|node_modules|__pycache__)/.test(name));
  // Readers need the files of an example. Those of the server would double the site.
  const item = (name) => (path.startsWith('examples/') ? `[${name}](${basename(path)}/${name})` : name);
  return names.map((name) => `- ${item(name)}`).join('\n');
}

/** Replaces `folder` with the pages. Throws a Failure that lists the links to missing files. */
export function collectPages(folder) {
  const paths = new Set(['README.md']);
  const dead = [];

  const followLinks = (path, text) =>
    text.replace(MARKUP, (match, comment, link, anchor) => {
      if (link === undefined) return comment ? '' : match;
      const named = link === '' ? path : join(dirname(path), link, '.');
      const target = [join(named, 'README.md'), named].find((each) => existsSync(inRoot(each)));
      if (!target) {
        dead.push(`  ${path}: ${match.slice(2, -1)}`);
        return match;
      }
      paths.add(target);
      return `](${pageOf(target)}${anchor ? `#${anchor}` : ''})`;
    });

  function render(path) {
    if (isImage(path)) return readFileSync(inRoot(path));
    if (path.endsWith('.md')) return followLinks(path, read(path));
    if (statSync(inRoot(path)).isDirectory()) return sourcePage(path, followLinks(path, listFolder(path)));
    return sourcePage(path, `~~~~${HIGHLIGHTED.exec(path)?.[1] ?? ''}\n${read(path).trimEnd()}\n~~~~`);
  }

  rmSync(folder, { recursive: true, force: true });
  // The loop also visits the paths that `render` adds.
  for (const path of paths) {
    const page = join(folder, pageOf(path));
    mkdirSync(dirname(page), { recursive: true });
    writeFileSync(page, render(path));
  }
  cpSync(inRoot('console/src/app/icon.svg'), join(folder, 'public', 'icon.svg'));
  if (dead.length > 0) throw new Failure(`These links lead to no file:\n${dead.join('\n')}`);
}

/** Returns a group for each heading of docs/README.md, with the links in its list. */
export function readSidebar() {
  const [, ...sections] = read('docs/README.md').split(/^## /m);
  return sections.map((section, index) => ({
    text: section.split('\n')[0],
    collapsed: index > 0,
    items: [...section.matchAll(/\[([^\]]+)\]\(([^)#]+)[^)]*\)/g)].map(([, text, link]) => ({
      text,
      link: pageOf(join('docs', link)).replace(/(?:index)?\.md$/, ''),
    })),
  }));
}
