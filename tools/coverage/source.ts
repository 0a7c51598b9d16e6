/** Finds the statements, functions and branches of source files. */
import { hash } from 'node:crypto';
import { existsSync, globSync, readFileSync } from 'node:fs';
import { parseAst } from 'rolldown/parseAst';
import type { ESTree } from 'rolldown/utils';
import { inRoot } from '../bootstrap/project.mjs';

/** The folders on which all services rely to decide access and to keep data. */
export const criticalFolders = [
  'src/custody-rules/rules',
  'src/keys/algorithms',
  'src/keys/engine',
  'src/keys/hsm',
  'src/keys/seal',
  'src/keys/volume-host/store',
  'src/policy',
  'src/backup',
  'src/audit-tree',
  'src/operator/custodians',
  'src/operator/orders',
  'src/platform/audit',
  'src/platform/auth',
  'src/platform/database',
  'src/recovery',
  'src/seal-rotation',
  'src/audit-verifier',
];

export type SyntaxNode = ESTree.Node;

/** Offsets in a text, in characters. */
export interface Span {
  readonly start: number;
  readonly end: number;
}

/** A place to measure. */
export interface RecoveryPoint extends Span {
  readonly kind: 'statement' | 'function' | 'branch';
  /** The index of a statement that always runs first. */
  readonly after?: number | undefined;
  /**
   * For a missing `else`, which has no text: the index of the first arm. The `else` was taken if the `if` ran
   * more often than that arm.
   */
  readonly minus?: number | undefined;
  /** Set if V8 does not count the point. It then takes the count of `after`. */
  readonly isUncounted?: boolean;
}

export const isWithin = (path: string, folder: string) => `${path}/`.startsWith(`${folder}/`);
export const isFunction = (node: SyntaxNode): node is SyntaxNode & { body: SyntaxNode } =>
  /Function(?:Declaration|Expression)$/.test(node.type) && 'body' in node && !!node.body;
export const listSources = () => globSync('src/**/*.ts').sort();

/** Wraps a function of one argument so that it computes each result once. */
export function cached<Key, Value>(compute: (key: Key) => Value) {
  const results = new Map<Key, Value>();
  return (key: Key) => results.getOrInsertComputed(key, compute);
}

export const textOf = cached((path: string) =>
  existsSync(inRoot(path)) ? readFileSync(inRoot(path), 'utf8') : '',
);
export const hashOf = cached((path: string) => hash('sha1', textOf(path)));
export const lineStarts = (text: string) => [0, ...text.matchAll(/\n/g).map(({ index }) => index + 1)];

/** Calls `visit` with each node of the syntax tree, parents first. */
export function walk(text: string, visit: (node: SyntaxNode) => unknown) {
  const descend = (node: unknown) => {
    if (node === null || typeof node !== 'object') return;
    if ('type' in node) visit(node as SyntaxNode);
    for (const child of Object.values(node)) descend(child);
  };
  descend(parseAst(text, { lang: 'ts' }));
}

const STATEMENT =
  /^(?:(?:Expression|If|Return|Throw|Break|Continue|Switch|Try|While|For\w*)Statement|VariableDeclaration)$/;

function armsOf(node: SyntaxNode): SyntaxNode[] {
  if (node.type === 'LogicalExpression') return [node.right];
  if (node.type === 'CatchClause') return [node.body];
  if (node.type === 'SwitchCase') return node.consequent.slice(0, 1);
  if (node.type !== 'IfStatement' && node.type !== 'ConditionalExpression') return [];
  return node.alternate ? [node.consequent, node.alternate] : [node.consequent];
}

/** Returns the points to measure. */
export function findPoints(text: string) {
  const points: RecoveryPoint[] = [];
  const indexes = new Map<SyntaxNode | undefined, number>();
  const previous = new Map<SyntaxNode, SyntaxNode | undefined>();
  const add = (
    kind: RecoveryPoint['kind'],
    node: SyntaxNode,
    more?: Omit<RecoveryPoint, 'kind' | keyof Span>,
  ) => {
    const { start, end } = (node.type === 'BlockStatement' && node.body[0]) || node;
    return points.push({ kind, start, end, ...more }) - 1;
  };
  const isStatement = ({ type }: SyntaxNode) => STATEMENT.test(type);
  // After `a && (await b)`, V8 applies the count of `b` to what follows, up to the next `await` or control
  // statement.
  const isUncounted = (node: SyntaxNode): boolean => {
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
      const children: SyntaxNode[] = node.type === 'SwitchCase' ? node.consequent : node.body;
      const list = children.filter(isStatement);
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

export const pointsOf = cached((path: string) => findPoints(textOf(path)));
