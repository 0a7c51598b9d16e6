import { readTextFileSync } from '@lockholm/base/files/text-file';
import { startsWithTilde } from '@lockholm/base/files/tilde';
import { parseYamlDocument } from '@lockholm/base/text/yaml';
import { isScalar, visit } from 'yaml';

/**
 * Returns the text of a configuration file's copy in a recovery folder, in a form that the server accepts.
 *
 * A recovery folder is kept offline, so an upgrade does not correct it. The copy may therefore have bytes
 * that are not UTF-8, or paths that begin with `~`. A restore must not fail for either, so both keep the
 * meaning that they had for the server that used the file.
 */
export function readSettingsCopy(path: string): string {
  const text = readTextFileSync(path, { isLenient: true });
  const document = parseYamlDocument(text);
  let isChanged = false;
  visit(document, {
    Pair: (_, { key }) => (isScalar(key) && key.value === 'facts' ? visit.SKIP : undefined),
    Scalar(_, scalar) {
      if (typeof scalar.value !== 'string' || !startsWithTilde(scalar.value)) return;
      scalar.value = `./${scalar.value}`;
      isChanged = true;
    },
  });
  return isChanged && document.errors.length === 0 ? document.toString({ lineWidth: 0 }) : text;
}
