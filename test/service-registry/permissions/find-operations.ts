/**
 * Finds the operations that can check more than one permission, by following the references in their code
 * with the TypeScript compiler.
 *
 * Only an `Authorizer` evaluates policies. The pipeline passes it the `targets` that an operation resolves,
 * so a further check needs one of these *sites*: `targets` that are not a list of exactly one element, an
 * `alsoNeeds` member, or a call of one of the functions in `CHECKS`. An operation is found if a chain of
 * references leads from its declaration to a site. The result errs towards finding too much, because it
 * ignores the conditions on the way.
 */

import { dirname, join, relative } from 'node:path';
import { type Node, NodeFlags, SyntaxKind } from 'typescript/ast';
import * as is from 'typescript/ast/is';
import { API, type Checker, type Symbol as CompilerSymbol, SymbolFlags } from 'typescript/sync';
import { serviceFolders } from '../../architecture/import-graph.ts';
import { root } from '../../architecture/source.ts';

/** The functions that ask the authorizer, or make a call to another service on the caller's behalf. */
const CHECKS: ReadonlySet<string> = new Set([
  'authorize',
  'isAllowed',
  'may',
  'mayFrom',
  'invoke',
  '#invoke',
  'findResource',
]);

/** The code that operations consist of. The request pipeline itself is outside it. */
const OPERATION_CODE = [
  ...serviceFolders,
  'src/platform/service/resolvers.ts',
  'src/platform/service/data-keys.ts',
];

export interface Findings {
  /** The operations, each with the file that declares it and the files of the sites that it reaches. */
  readonly operations: readonly {
    readonly name: string;
    readonly file: string;
    readonly sites: readonly string[];
  }[];
  /** The files with a site that no operation was seen to reach. */
  readonly otherFiles: readonly string[];
}

const fileOf = (node: Node): string => relative(root, node.getSourceFile().fileName);
export const serviceFolderOf = (file: string) => serviceFolders.find((folder) => file.startsWith(folder));
const isOperationCode = (file: string): boolean => OPERATION_CODE.some((path) => file.startsWith(path));

/** Returns a node and its descendants, without types and imports. */
function valuesIn(node: Node, found: Node[] = []): readonly Node[] {
  if (is.isTypeNode(node) || is.isImportDeclaration(node) || is.isInterfaceDeclaration(node)) return found;
  found.push(node);
  node.forEachChild((child) => void valuesIn(child, found));
  return found;
}

const isName = (node: Node) => is.isIdentifier(node) || is.isPrivateIdentifier(node);

function nameOf(node: Node): string | undefined {
  if (isName(node)) return node.text;
  return is.isPropertyAccessExpression(node) ? node.name.text : undefined;
}

const isMember = (node: Node) =>
  is.isPropertyAssignment(node) || is.isShorthandPropertyAssignment(node) || is.isMethodDeclaration(node);

function isOneElement(node: Node): boolean {
  if (is.isArrowFunction(node)) return isOneElement(node.body);
  return (
    is.isArrayLiteralExpression(node) && node.elements.length === 1 && !node.elements.some(is.isSpreadElement)
  );
}

/**
 * Whether `{ targets }` passes on the result of another resolver, which is then followed by itself. Every
 * variable of that name in the block must be destructured with `const`, so that nothing can replace the list.
 */
function isPassedOn(member: Node): boolean {
  let block = member.parent;
  while (!is.isBlock(block) && !is.isSourceFile(block)) block = block.parent;
  const variables = valuesIn(block).filter(
    (node) =>
      (is.isBindingElement(node) || is.isVariableDeclaration(node)) &&
      node.name &&
      nameOf(node.name) === 'targets',
  );
  return variables.length > 0 && variables.every(isConstBinding);
}

function isConstBinding(node: Node): boolean {
  const declaration = node.parent.parent;
  return (
    is.isBindingElement(node) &&
    is.isVariableDeclaration(declaration) &&
    (declaration.parent.flags & NodeFlags.Const) !== 0
  );
}

function isSite(node: Node): boolean {
  if (is.isCallExpression(node)) return CHECKS.has(nameOf(node.expression) ?? '');
  if (!isMember(node)) return false;
  const name = nameOf(node.name);
  if (name !== 'targets') return name === 'alsoNeeds';
  if (is.isShorthandPropertyAssignment(node)) return !isPassedOn(node);
  return !(is.isPropertyAssignment(node) && isOneElement(node.initializer));
}

/**
 * Returns the name of the operation that a statement such as `const a = onKey('Encrypt', …)` declares. For
 * any other call of `operation`, such as one in a function that makes several, it returns the call's text.
 */
function declaredName(node: Node): string | undefined {
  if (!is.isCallExpression(node)) return undefined;
  const [first, second] = node.arguments;
  if (first === undefined || second === undefined) return undefined;
  const isOperation = nameOf(node.expression) === 'operation';
  const isTopLevel =
    is.isVariableDeclaration(node.parent) && is.isSourceFile(node.parent.parent.parent.parent);
  if (is.isStringLiteral(first) && /^[A-Z]\w+$/.test(first.text) && (isOperation || isTopLevel))
    return first.text;
  return isOperation ? `operation(${first.getText()}) in ${fileOf(node)}` : undefined;
}

/** The references between the declarations of the operations' code. */
class References {
  readonly #checker: Checker;
  readonly #adapters: readonly string[];
  /** The members of object literals by name. They stand for the implementations of an interface's methods. */
  readonly #members: ReadonlyMap<string | undefined, readonly Node[]>;
  readonly #cache = new Map<Node, readonly Node[]>();
  readonly #sites = new Map<Node, readonly Node[]>();
  /** Each question to the checker is a request to another process, so all names are resolved in one. */
  readonly #symbols: ReadonlyMap<Node, CompilerSymbol | undefined>;
  readonly #code = new Map<CompilerSymbol, readonly Node[]>();

  constructor(checker: Checker, nodes: readonly Node[], adapters: readonly string[]) {
    this.#checker = checker;
    this.#adapters = adapters;
    this.#members = Map.groupBy(nodes.filter(isMember), ({ name }) => nameOf(name));
    const names = nodes.filter(isName);
    const symbols = checker.getSymbolAtLocation(names);
    this.#symbols = new Map(
      names.map((name, index) => [
        name,
        is.isShorthandPropertyAssignment(name.parent)
          ? checker.getShorthandAssignmentValueSymbol(name.parent)
          : symbols[index],
      ]),
    );
  }

  /** Returns the sites in a declaration, and in everything that it refers to. */
  sitesFrom(start: Node): readonly Node[] {
    const reached = new Set([start]);
    for (const node of reached)
      for (const next of this.#cache.getOrInsertComputed(node, () => this.#referredBy(node)))
        reached.add(next);
    return [...reached].flatMap((node) =>
      this.#sites.getOrInsertComputed(node, () => valuesIn(node).filter(isSite)),
    );
  }

  #referredBy(node: Node): readonly Node[] {
    const symbols = new Set(valuesIn(node).flatMap((each) => this.#symbols.get(each) ?? []));
    return [...symbols].flatMap((symbol) =>
      this.#code.getOrInsertComputed(symbol, () => this.#declaredAs(symbol)),
    );
  }

  /** Returns the code of a symbol's declarations. */
  #declaredAs(symbol: CompilerSymbol): readonly Node[] {
    const original = symbol.flags & SymbolFlags.Alias ? this.#checker.getAliasedSymbol(symbol) : symbol;
    return original.declarations
      .filter(({ path }) => isOperationCode(relative(root, path)))
      .flatMap((handle) => handle.resolve() ?? [])
      .flatMap((declaration) => this.#codeOf(declaration))
      .filter((code) => !this.#adapters.includes(fileOf(code)));
  }

  /** Returns the code that runs if a declaration is used. */
  #codeOf(declaration: Node): readonly Node[] {
    // The methods of a class are followed only where they are named.
    if (is.isClassDeclaration(declaration))
      return declaration.members.filter(({ kind }) => kind === SyntaxKind.Constructor);
    if (!is.isMethodSignatureDeclaration(declaration)) return [declaration];
    const service = serviceFolderOf(fileOf(declaration)) ?? dirname(fileOf(declaration));
    return (this.#members.get(nameOf(declaration.name)) ?? []).filter((member) =>
      fileOf(member).startsWith(service),
    );
  }
}

/**
 * @param adapters The files that turn the declarations of all operations of a service into targets. They are
 * not followed, because every operation of that service would be found.
 */
export function findOperations(adapters: readonly string[]): Findings {
  const api = new API({ cwd: root });
  try {
    const { options } = api.parseConfigFile(join(root, 'tsconfig.json'));
    const program = api.createProgram([join(root, 'src/service-registry/index.ts')], options);
    const nodes = program
      .getSourceFileNames()
      .filter((path) => isOperationCode(relative(root, path)))
      .flatMap((path) => program.getSourceFile(path) ?? [])
      .flatMap((file) => valuesIn(file));
    const references = new References(program.getProject().checker, nodes, adapters);
    const declared = nodes.flatMap((node) => {
      const name = declaredName(node);
      return name === undefined ? [] : { name, file: fileOf(node), sites: references.sitesFrom(node) };
    });
    const reached = new Set(declared.flatMap(({ sites }) => sites));
    return {
      operations: declared.map(({ name, file, sites }) => ({
        name,
        file,
        sites: [...new Set(sites.map(fileOf))],
      })),
      otherFiles: [...new Set(nodes.filter((node) => isSite(node) && !reached.has(node)).map(fileOf))],
    };
  } finally {
    api.close();
  }
}
