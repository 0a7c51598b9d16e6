import { optionGroup } from '../terminal/options.ts';

/** Adds `--expose-secrets`, which overrides the refusal in secrets-reader.ts. */
export const addExposeOption = optionGroup((command) =>
  command.option(
    '--expose-secrets',
    'in an emergency, use the secrets of on-premises HSMs on the server’s machine; the custody report records that permanently',
  ),
);
