/** Searches every file in a folder for plaintext secrets, both leaked ones and those stored there by design. */
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join, relative } from 'node:path';
import type { Server } from '../server.ts';
import type { Secret } from '../tenant/tenant.ts';
import type { TourFile } from '../tour-file.ts';

export interface Searched {
  readonly files: number;
  readonly size: number;
  readonly lookedFor: readonly string[];
  /** Secrets that were found where they should not be. */
  readonly found: readonly string[];
  /** Files that hold plaintext secrets by design (docs/operate/operating.md). */
  readonly openers: readonly string[];
}

interface Needle extends Secret {
  /** The file that is meant to contain this secret. */
  readonly home?: string;
}

export function searchFolder(
  folder: string,
  { lines }: TourFile,
  secrets: readonly Secret[],
  { credentials }: Pick<Server, 'credentials'>,
): Searched {
  const needles: readonly Needle[] = [
    ...lines.map((line, i) => ({ name: `sample line ${i + 1} of the file`, bytes: Buffer.from(line) })),
    ...secrets.flatMap(encodingsOf),
    {
      name: 'the secret of the access key',
      bytes: Buffer.from(credentials.secretAccessKey),
      home: 'credentials',
    },
    {
      name: 'the root key',
      bytes: Buffer.from(rootKeyLine(readFileSync(join(folder, 'seal'), 'utf8'))),
      home: 'seal',
    },
  ];
  const searched = { files: 0, size: 0, found: [] as string[], openers: [] as string[] };
  for (const path of filesIn(folder)) {
    const content = readFileSync(path);
    const file = relative(folder, path);
    searched.files += 1;
    searched.size += content.length;
    for (const { name, bytes, home } of needles)
      if (content.includes(bytes))
        (file === home ? searched.openers : searched.found).push(`${name}, in ${file}`);
  }
  return {
    ...searched,
    lookedFor: [`${lines.length} lines of the file`, ...secrets.map(({ name }) => name)],
  };
}

/** The seal has three lines, as in docs/formats/seal-file.md. */
const rootKeyLine = (seal: string): string => seal.split('\n')[1] ?? '';

const filesIn = (folder: string): readonly string[] =>
  readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .map((name) => join(folder, name))
    .filter((path) => statSync(path).isFile());

/** Returns the encodings in which a secret might be stored: raw, hexadecimal and base64. */
const encodingsOf = ({ name, bytes }: Secret): readonly Secret[] => [
  { name, bytes },
  ...(['hex', 'base64'] as const).map((encoding) => ({
    name: `${name} (${encoding})`,
    bytes: Buffer.from(bytes.toString(encoding)),
  })),
];
