/**
 * The options of the `lockholm hsm key` commands that create a key, and their conversion to PKCS #11
 * templates.
 */

import {
  type AttributeValues,
  encodeTemplate,
  type Template,
  templateOf,
} from '@lockholm/keys/hsm/protocol/attributes';
import { keyUsages } from '@lockholm/keys/hsm/protocol/values';
import { CKK } from '@lockholm/keys/pkcs11/constants';
import { Option } from 'commander';
import { EXIT_USAGE, Failure } from '../../../terminal/failure.ts';
import { type OptionsOf, optionGroup } from '../../../terminal/options.ts';
import { attributesOption, parseAttribute } from './attributes.ts';

export type TemplateOptions = Partial<Record<`${'unwrap' | 'derive'}Template`, AttributeValues>>;

const usages = keyUsages.filter((usage) => usage !== 'public');

/** Returns `--unwrap-template` or `--derive-template`. */
export const templateOption = <Verb extends 'unwrap' | 'derive'>(verb: Verb) =>
  new Option(
    `--${verb}-template <name=value...>`,
    `attributes to enforce on every key that this key ${verb}s, such as key-type=aes (default: sensitive=true extractable=false)`,
  ).argParser(parseAttribute);

/**
 * Returns the unwrap and derive templates of a new key. A template lists attributes that the HSM forces on
 * every key that the new key unwraps or derives. By default, those keys are not extractable. Every elliptic
 * curve private key gets a derive template, because its owner can set CKA_DERIVE later.
 */
export function safeTemplates(
  { unwrapTemplate, deriveTemplate }: TemplateOptions,
  key: AttributeValues,
  isOnCurve: boolean,
): AttributeValues {
  const safe = (given?: AttributeValues) =>
    encodeTemplate(templateOf({ SENSITIVE: true, EXTRACTABLE: false, ...given }));
  return {
    ...((key.UNWRAP || key.WRAP || unwrapTemplate) && { UNWRAP_TEMPLATE: safe(unwrapTemplate) }),
    ...((isOnCurve || deriveTemplate) && { DERIVE_TEMPLATE: safe(deriveTemplate) }),
  };
}

/** Adds the options for a key's label, usage and attributes. Keys are not extractable by default. */
export const addNewKeyOptions = optionGroup((command) =>
  command
    .requiredOption('--label <label>', 'the key’s label')
    .addOption(
      new Option(
        '--usage <usage>',
        'the key’s only purpose: data (encrypt or sign), wrap (wrap other keys) or kms (a custom key store)',
      )
        .choices([...usages])
        .default('data'),
    )
    .option('--extractable', 'allow exporting the key, wrapped under another key', false)
    .option('--no-extractable', 'never allow the key to leave the cluster’s HSMs (the default)')
    .addOption(attributesOption('--attributes', 'the key'))
    .addOption(templateOption('unwrap')),
);

export type NewKeyOptions = OptionsOf<typeof addNewKeyOptions>;

/** Converts the options to the fields of a request for an AES-256 key with default attributes. */
export const newKeyFields = ({ label, usage, extractable }: NewKeyOptions) => ({
  label,
  usage: keyUsages.indexOf(usage),
  extractable,
});

/**
 * Returns the template of a stored key. Throws a Failure for a session key, which would be erased when the
 * command ends.
 */
export function storedTemplate(label: string, values: AttributeValues = {}): Template {
  if (values.TOKEN === false)
    throw new Failure('A session key (token=false) would be erased when this command ends.', EXIT_USAGE);
  return templateOf({ TOKEN: true, LABEL: label, ...values });
}

/**
 * Converts the options to a template. `fixed` has the attributes that the key material determines, such as
 * its type. Throws a Failure for `--usage kms`, because a key for a custom key store is not created from a
 * template.
 */
export function newKeyTemplate(options: NewKeyOptions, fixed: AttributeValues, isSecret = true): Template {
  const { label, usage, extractable, attributes } = options;
  if (usage === 'kms')
    throw new Failure('A key for a key store is an AES-256 key without --attributes.', EXIT_USAGE);
  const wraps = usage === 'wrap' && { UNWRAP: true, ...(isSecret && { WRAP: true }) };
  const values = { ...(extractable && { EXTRACTABLE: true }), ...wraps, ...attributes, ...fixed };
  return storedTemplate(label, { ...values, ...safeTemplates(options, values, fixed.KEY_TYPE === CKK.EC) });
}
