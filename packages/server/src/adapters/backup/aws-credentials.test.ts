import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { awsCredentials } from './aws-credentials.ts';

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'meridian credentials-'));
});
afterEach(() => {
  rmSync(directory, { recursive: true });
});

const SECRET = 'sEcReT/+=';

it('reads the environment', async () => {
  const environment = { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: SECRET };
  expect(await awsCredentials({}, environment)()).toEqual({ accessKeyId: 'id', secretAccessKey: SECRET });
  expect(await awsCredentials({}, { ...environment, AWS_SESSION_TOKEN: 'token' })()).toMatchObject({
    sessionToken: 'token',
  });
  await expect(awsCredentials({}, {})()).rejects.toMatchObject({
    problem: 'INVALID',
    message:
      'The environment (AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY) has no usable access key and secret key. Provide both for the backup bucket, without spaces or line breaks.',
  });
});

it('reads a profile of a file, again for each request', async () => {
  const credentialsFile = join(directory, 'credentials');
  const text = `# comment\r\n[default]\r\naws_access_key_id = first\r\naws_secret_access_key=${SECRET}\r\n\r\n
    [ other ]\n; aws_access_key_id = no\nAWS_ACCESS_KEY_ID: second # comment\naws_secret_access_key = ${SECRET}
    aws_session_token = token==\nregion = eu-west-1\n[half]\naws_access_key_id = third\n`;
  writeFileSync(credentialsFile, text);
  const credentials = awsCredentials({ credentialsFile }, {});
  expect(await credentials()).toEqual({ accessKeyId: 'first', secretAccessKey: SECRET });
  writeFileSync(credentialsFile, text.replace('first', 'changed'));
  expect(await credentials()).toMatchObject({ accessKeyId: 'changed' });
  const other = { accessKeyId: 'second', secretAccessKey: SECRET, sessionToken: 'token==' };
  expect(await awsCredentials({ credentialsFile, profile: 'other' }, {})()).toEqual(other);
  for (const profile of ['half', 'missing'])
    await expect(awsCredentials({ credentialsFile, profile }, {})()).rejects.toMatchObject({
      message: `The profile ${profile} of the credentials file ${credentialsFile} has no usable access key and secret key. Provide both for the backup bucket, without spaces or line breaks.`,
    });
  await expect(awsCredentials({ credentialsFile: join(directory, 'none') }, {})()).rejects.toMatchObject({
    message: `Cannot read the credentials file ${join(directory, 'none')} (ENOENT). Check its path and permissions.`,
  });
});

/** The command prints `response`, and records its arguments. */
function command(response: unknown, ...args: readonly string[]): { readonly credentialsCommand: string } {
  const script = join(directory, 'script.mjs');
  const log = JSON.stringify(join(directory, 'log'));
  writeFileSync(
    script,
    `import { appendFileSync } from 'node:fs';
    appendFileSync(${log}, JSON.stringify(process.argv.slice(2)) + '\\n');
    console.error(${JSON.stringify(SECRET)});
    console.log(${JSON.stringify(typeof response === 'string' ? response : JSON.stringify(response))});
    if (${JSON.stringify(response)} === 'fail') process.exit(3);`,
  );
  return { credentialsCommand: [`"${process.execPath}" "${script}"`, ...args].join(' ') };
}

const runs = (): readonly string[] => readFileSync(join(directory, 'log'), 'utf8').trim().split('\n');
const response = { Version: 1, AccessKeyId: 'id', SecretAccessKey: SECRET, SessionToken: 'token' };

it('runs a command without a shell, and keeps its output', async () => {
  const proof = join(directory, 'proof');
  const credentials = awsCredentials(command(response, '"two words"', '$HOME', ';touch', `"${proof}"`), {});
  for (let time = 0; time < 2; time++)
    expect(await credentials()).toEqual({ accessKeyId: 'id', secretAccessKey: SECRET, sessionToken: 'token' });
  expect(runs()).toEqual([JSON.stringify(['two words', '$HOME', ';touch', proof])]);
  expect(existsSync(proof)).toBe(false);
});

it('runs the command again before its credentials expire', { tags: 'ci' }, async () => {
  const inMinutes = (minutes: number) => new Date(Date.now() + minutes * 60_000).toISOString();
  for (const [minutes, expected] of [
    [60, 1],
    [4, 3],
  ] as const) {
    const credentials = awsCredentials(command({ ...response, Expiration: inMinutes(minutes) }), {});
    for (let time = 0; time < 2; time++) await credentials();
    expect(runs()).toHaveLength(expected);
  }
});

it('never shows what a failed command printed', { tags: 'ci' }, async () => {
  const messages = [
    ['fail', 'The credentialsCommand of the backup target failed (code 3). Run that command by hand to see its error.'],
    [SECRET, 'The credentialsCommand of the backup target did not print JSON with "Version": 1.'],
    [{ ...response, Version: 2 }, 'The credentialsCommand of the backup target did not print JSON with "Version": 1.'],
    [
      { ...response, SecretAccessKey: `${SECRET}\n` },
      'The credentialsCommand of the backup target has no usable access key and secret key. Provide both for the backup bucket, without spaces or line breaks.',
    ],
  ] as const;
  for (const [printed, message] of messages) {
    const error = await awsCredentials(command(printed, SECRET), {})().catch((thrown) => thrown);
    expect(error).toMatchObject({ problem: 'INVALID', message });
    expect(error.cause).toBeUndefined();
  }
  for (const [credentialsCommand, code] of [
    [join(directory, 'none'), 'ENOENT'],
    ['', 'ERR_INVALID_ARG_VALUE'],
  ] as const)
    await expect(awsCredentials({ credentialsCommand }, {})()).rejects.toMatchObject({
      message: `The credentialsCommand of the backup target failed (code ${code}). Run that command by hand to see its error.`,
    });
});

it('takes the profile that AWS_PROFILE names, unless the environment has keys', async () => {
  const path = join(directory, 'credentials');
  writeFileSync(path, `[ops]\naws_access_key_id = of-profile\naws_secret_access_key = ${SECRET}\n`);
  const environment = { AWS_PROFILE: 'ops', AWS_SHARED_CREDENTIALS_FILE: path };
  expect(await awsCredentials({}, environment)()).toMatchObject({ accessKeyId: 'of-profile' });
  const keys = { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: SECRET };
  expect(await awsCredentials({}, { ...environment, ...keys })()).toMatchObject({ accessKeyId: 'id' });
});

it("gets keys from AWS's library: of a file again and again, and those of a container's role once", async () => {
  for (const name of Object.keys(process.env)) if (name.startsWith('AWS_')) vi.stubEnv(name, undefined);
  for (const name of ['AWS_CONFIG_FILE', 'AWS_SHARED_CREDENTIALS_FILE']) vi.stubEnv(name, join(directory, 'absent'));
  vi.stubEnv('AWS_EC2_METADATA_DISABLED', 'true');
  onTestFinished(() => void vi.unstubAllEnvs());
  const credentials = awsCredentials({ credentials: 'aws' }, {});
  await expect(credentials()).rejects.toMatchObject({ problem: 'DENIED', message: expect.stringContaining('EKS') });

  const file = join(directory, 'absent');
  const now = vi.spyOn(Date, 'now');
  for (const id of ['first', 'second']) {
    writeFileSync(file, `[default]\naws_access_key_id = ${id}\naws_secret_access_key = ${SECRET}\n`);
    now.mockReturnValue(Date.now() + 6_000);
    expect(await credentials()).toMatchObject({ accessKeyId: id });
  }
  writeFileSync(file, '');
  now.mockReturnValue(Date.now() + 6_000);
  onTestFinished(() => now.mockRestore());

  const asked: unknown[] = [];
  const role = {
    AccessKeyId: 'id',
    SecretAccessKey: SECRET,
    Token: 'token',
    Expiration: new Date(Date.now() + 3_600_000),
  };
  const server = createServer((request, response) => {
    asked.push(request.headers.authorization);
    response.end(JSON.stringify(role));
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  writeFileSync(join(directory, 'pod'), 'of-the-pod');
  vi.stubEnv('AWS_CONTAINER_CREDENTIALS_FULL_URI', `http://127.0.0.1:${(server.address() as AddressInfo).port}/`);
  vi.stubEnv('AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE', join(directory, 'pod'));
  for (const _time of [1, 2])
    expect(await credentials()).toEqual({ accessKeyId: 'id', secretAccessKey: SECRET, sessionToken: 'token' });
  expect(asked).toEqual(['of-the-pod']);
});
