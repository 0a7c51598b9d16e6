import { readTextFileSync } from '@lockholm/base/files/text-file';
import { isUnexpanded } from '@lockholm/base/files/unexpanded-path';
import { parseYamlDocument } from '@lockholm/base/text/yaml';
import { isScalar, visit } from 'yaml';

/** The settings whose text can begin like a path, but is not one. A shell expands `seal-command`. */
const NOT_PATHS: readonly unknown[] = ['facts', 'seal-command', 'sign-in-secret'];

/**
 * Returns the text of a configuration file's copy in a recovery folder, in a form that the server accepts.
 *
 * A recovery folder is kept offline, so an upgrade does not correct it. The copy may therefore have bytes
 * that are not UTF-8, or paths that begin with `~` or `$`. A restore must not fail for either, so both keep
 * the meaning that they had for the server that used the file.
 */
export function readSettingsCopy(path: string): string {
  const text = readTextFileSync(path, { isLenient: true });
  const document = parseYamlDocument(text);
  let isChanged = false;
  visit(document, {
    Pair: (_, { key }) => (isScalar(key) && NOT_PATHS.includes(key.value) ? visit.SKIP : undefined),
    Scalar(_, scalar) {
      if (typeof scalar.value !== 'string' || !isUnexpanded(scalar.value)) return;
      scalar.value = `./${scalar.value}`;
      isChanged = true;
    },
  });
  return isChanged && document.errors.length === 0 ? document.toString({ lineWidth: 0 }) : text;
}
