import { useState } from 'preact/hooks';
import { connect, retryMs } from '../agent/connection.js';
import { connection, lastMessageAt, now, ownName } from '../agent/state.js';
import { setToken, token } from '../browser/token.js';
import { duration, exactTime } from '../format/words.js';
import { Button } from '../parts/controls.js';
import { Failure } from '../parts/dialog.js';
import { Command } from '../parts/text.js';

/** Shown above the stale data while the agent is unreachable. */
export function Lost() {
  return (
    <div class="lost">
      {ownName.value === '' ? (
        <h1>
          The agent <span class="failed">is not responding.</span>
        </h1>
      ) : (
        <>
          <h1>
            The agent on {ownName.value}{' '}
            <span class="failed">
              has not responded for {duration(now.value - lastMessageAt.value)}.
            </span>
          </h1>
          <p class="lead">
            The data below is from {exactTime(lastMessageAt.value)}. The other nodes keep running
            without this agent, and any node with <code>http_addr</code> set also serves this page.
          </p>
        </>
      )}
      <div class="buttons">
        <Button look="button primary" onClick={connect}>
          Retry now
        </Button>
        <span class="quiet">Retrying every {duration(retryMs)}.</span>
        <Command>systemctl status tserf</Command>
      </div>
    </div>
  );
}

export function SignIn() {
  const [text, setText] = useState('');
  const submit = (event: Event) => {
    event.preventDefault();
    connection.value = 'connecting';
    if (text.trim() === token.value) connect();
    else setToken(text.trim());
  };
  return (
    <form class="form sign-in" onSubmit={submit}>
      <h1>This agent requires a token.</h1>
      <label>
        Token
        <input
          type="password"
          autocomplete="current-password"
          value={text}
          onInput={({ currentTarget }) => setText(currentTarget.value)}
        />
      </label>
      {token.value !== '' && (
        <Failure reason="the agent does not accept this token: it may have expired, and a link’s token ends when the agent restarts" />
      )}
      <button type="submit" class="button primary">
        Sign in
      </button>
      {token.value !== '' && (
        <Button look="link" onClick={() => setToken('')}>
          Continue without a token
        </Button>
      )}
      <p class="hint">
        The token is forgotten when you close this tab. On the agent’s machine, this command prints
        a link that signs you in:
      </p>
      <Command>tserf dashboard</Command>
    </form>
  );
}
