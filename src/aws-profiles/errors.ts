import { CodedError } from '@lockholm/base/errors';

/** A profile cannot be used. The message says what to do, and never contains a secret. */
export class ProfileError extends CodedError<'NotFound' | 'Invalid' | 'NoCredentials' | 'SourceFailed'> {
  override readonly name = 'ProfileError';
  /** The profile at fault. It may be the `source_profile` of the selected one. */
  readonly profile: string;

  constructor(code: ProfileError['code'], profile: string, message: string) {
    super(code, message);
    this.profile = profile;
  }
}
