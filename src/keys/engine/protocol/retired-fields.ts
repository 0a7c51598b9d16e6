/**
 * Keeps obsolete fields in the engine's messages, for wire compatibility.
 *
 * Until version 0.4.0, engines numbered the uses of keys, and some messages had fields for that. The fields
 * remain because a server and its key host exchange these messages, and either may still run 0.5.0. This
 * version sends constants in them, and ignores what it receives (docs/internals/formats/engine-frames.md).
 */
import { type Field, flag, optional, text, u64 } from '../../../base/wire/codec.ts';

/** Returns a function that appends an obsolete field, with the value `constant`, to a message. */
const followedBy =
  <Retired>(retired: Field<Retired>, constant: Retired) =>
  <T>(fields: Field<T>): Field<T> => ({
    ...fields,
    write(writer, value) {
      fields.write(writer, value);
      retired.write(writer, constant);
    },
    read(reader) {
      const value = fields.read(reader);
      retired.read(reader);
      return value;
    },
  });

/** Appends the obsolete use counter to a message. */
export const withCounter = followedBy(u64, 0);

/** Appends the obsolete flag that asked the engine not to count a use. */
export const withUncounted = followedBy<boolean | undefined>(optional(flag), undefined);

/** Prepends the obsolete name of the session in which uses were counted. */
export const withSession = <T>(fields: Field<T>): Field<T> => ({
  ...fields,
  write(writer, value) {
    text.write(writer, 'engine');
    fields.write(writer, value);
  },
  read(reader) {
    text.read(reader);
    return fields.read(reader);
  },
});
