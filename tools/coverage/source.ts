/** Finds the statements, functions and branches of source files. */
import { hash } from 'node:crypto';
import { existsSync, globSync, readFileSync } from 'node:fs';
import { parseAst } from 'rolldown/parseAst';
import { inRoot } from '../bootstrap/project.mjs';

/** The folders on which all services rely to decide access and to keep data. */
export const criticalFolders = [
  'src/server/backup',
  'src/custody/rules',
  'src/keys/engine',
  'src/keys/hsm',
  'src/server/log',
  'src/server/operator/custodians',
  'src/server/orders',
  'src/server/platform/audit',
  'src/server/platform/auth',
  'src/server/platform/database',
  'src/server/seal',
  'src/keys/volume-host/store',
];

export const isWithin = (path, folder) => `${path}/`.startsWith(`${folder}/`);
export const isFunction = ({ type, body }) => /Function(?:Declaration|Expression)$/.test(type) && !!body;
export const listSources = () => globSync('src/**/*.ts').sort();

/** Wraps a function of one argument so that it computes each result once. */
export function cached(compute) {
  const results = new Map();
  return (key) => results.getOrInsertComputed(key, compute);
}

export const textOf = cached((path) => (existsSync(inRoot(path)) ? readFileSync(inRoot(path), 'utf8') : ''));
export const hashOf = cached((path) => hash('sha1', textOf(path)));
export const lineStarts = (text) => [0, ...text.matchAll(/\n/g).map(({ index }) => index + 1)];

/** Calls `visit` with each node of the syntax tree, parents first. */
export function walk(text, visit) {
  const descend = (node) => {
    if (node === null || typeof node !== 'object') return;
    if (node.type) visit(node);
    for (const child of Object.values(node)) descend(child);
  };
  descend(parseAst(text, { lang: 'ts' }));
}

const STATEMENT =
  /^(?:(?:Expression|If|Return|Throw|Break|Continue|Switch|Try|While|For\w*)Statement|VariableDeclaration)$/;

function armsOf(node) {
  if (node.type === 'LogicalExpression') return [node.right];
  if (node.type === 'CatchClause') return [node.body];
  if (node.type === 'SwitchCase') return node.consequent.slice(0, 1);
  return [node.consequent, node.alternate].filter(Boolean);
}

/**
 * Returns the points to measure, as `{ kind, start, end }`. `after` is the index of a statement that always runs first.
 * A missing `else` has no text: it was taken if the `if` ran more often than its first arm, whose index is `minus`.
 * If a point `isUncounted` by V8, it takes the count of `after`.
 */
export function findPoints(text) {
  const points = [];
  const indexes = new Map();
  const previous = new Map();
  const add = (kind, node, more) => {
    const { start, end } = (node.type === 'BlockStatement' && node.body[0]) || node;
    return points.push({ kind, start, end, ...more }) - 1;
  };
  const isStatement = ({ type }) => STATEMENT.test(type);
  // After `a && (await b)`, V8 applies the count of `b` to what follows, up to the next `await` or control statement.
  const isUncounted = (node) => {
    const before = previous.get(node);
    if (before?.type === 'TryStatement' && before.end > node.end) return true;
    if (before?.type !== 'ExpressionStatement' && before?.type !== 'VariableDeclaration') return false;
    const code = text.slice(before.start, before.end);
    const lastAwait = code.lastIndexOf('await ');
    return lastAwait < 0 ? isUncounted(before) : /(?:&&|\|\||\?)=?\s/.test(code.slice(0, lastAwait));
  };
  walk(text, (node) => {
    if (node.type === 'TryStatement') previous.set(node.block, node);
    if (node.type === 'BlockStatement' || node.type === 'SwitchCase') {
      const list = (node.body ?? node.consequent).filter(isStatement);
      for (const [index, each] of list.entries()) previous.set(each, list[index - 1] ?? previous.get(node));
    }
    if (isStatement(node))
      indexes.set(
        node,
        add('statement', node, { after: indexes.get(previous.get(node)), isUncounted: isUncounted(node) }),
      );
    if (isFunction(node)) add('function', node.body);
    const [firstArm] = armsOf(node).map((arm) => add('branch', arm));
    if (node.type === 'IfStatement' && !node.alternate)
      add('branch', node, { after: indexes.get(node), isUncounted: true, minus: firstArm });
  });
  return points;
}

export const pointsOf = cached((path) => findPoints(textOf(path)));
