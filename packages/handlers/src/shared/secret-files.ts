import { decodeText } from '@tserf/agent/experimental';

/**
 * The formats of PEM and OpenPGP, PuTTY and age. The key itself must follow the first line, which
 * alone also appears in code that parses keys. Line breaks may be escaped, as in JSON.
 */
const privateKeys = [
  /-----BEGIN [A-Z ]{0,20}PRIVATE KEY( BLOCK)?-----(\r?\n[\w-]+: .*){0,5}(\s|\\[rn]){0,80}[A-Za-z\d+/\\]{40}/,
  /^PuTTY-User-Key-File-\d/,
  /AGE-SECRET-KEY-1[A-Z\d]{58}/,
];

/** A gossip key in a keyring file, or in the settings of an agent. */
const keyringFile = /keyring[^/]*$/;
const keyring = /^\s*\[\s*"[A-Za-z\d+/=]{24,44}"/;
const agentSettingsFile = /\.(ya?ml|json)$/;
const encryptKeySetting = /\bencrypt_key"?: *["']?[A-Za-z\d+/=]{24}/;

/** Files whose only purpose is to hold credentials. The last two are the keys of a Rails app. */
const credentialsFile =
  /(^|\/)(\.netrc|\.pgpass|\.git-credentials|\.aws\/credentials|config\/master\.key|config\/credentials\/\w+\.key)$/;

/** By convention, these hold the secrets of one machine. */
const privateEnvFile = /(^|\/)\.env((\.\w+)?\.local)?$/;

/** These often hold only ordinary settings, so their contents decide. */
const settingsFile = /(\.env|(^|\/)\.(env[.~_-][^/]*|envrc|npmrc|pypirc|kamal\/secrets[^/]*))$/;
const sampleFile = /\b(example|sample|template|dist|defaults?|test(ing)?)\b[^/]*$/;

/** Matches an assignment whose value is neither empty nor taken from another variable. */
const assignment = /^[ \t]*(?:export[ \t]+)?([^\s#=]+)[ \t]*=[ \t]*["']?([^\s"'$].*)/gm;
const secretName = /(secret|token|pass(word|wd|phrase)?|key(_base)?|_auth)$/i;
const urlWithPassword = /:\/\/[^\s/:@]*:[^\s@$][^\s@]{0,200}@/;

/** Bundlers publish these variables to browsers. */
const publicName = /PUBLI(C|SHABLE)_|^(VITE|REACT_APP)_/;

/**
 * Says why a file looks like a secret, in words that follow its name. The result never quotes the
 * file.
 *
 * @param path With forward slashes.
 */
export function describeSecret(path: string, content: Uint8Array): string | undefined {
  // A line that PowerShell has appended has a NUL after each character.
  const text = decodeText(content, 'none').replaceAll('\0', '');
  if (privateKeys.some((format) => format.test(text))) return 'contains a private key';
  if (hasGossipKey(path, text)) return 'contains a gossip key';
  if (privateEnvFile.test(path) && text.search(assignment) >= 0) return 'is an env file';
  return hasCredentials(path, text) ? 'contains credentials' : undefined;
}

function hasGossipKey(path: string, text: string): boolean {
  if (keyringFile.test(path)) return keyring.test(text);
  return agentSettingsFile.test(path) && encryptKeySetting.test(text);
}

function hasCredentials(path: string, text: string): boolean {
  if (credentialsFile.test(path)) return text.trim() !== '';
  if (!settingsFile.test(path) || sampleFile.test(path)) return false;
  return [...text.matchAll(assignment)].some(
    ([, name = '', value = '']) =>
      urlWithPassword.test(value) || (secretName.test(name) && !publicName.test(name)),
  );
}
