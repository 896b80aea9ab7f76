// The page and run.mjs both use this file, and each passes in its own Socket.IO client as `io`.

const timeoutMs = 3_000;

/**
 * Connects to the chat, and moves on to the next server whenever the connection fails.
 *
 * @param listeners `welcome(server)`, `message({ name, text })`, `users(users)` and `lost()`,
 *   which is awaited before reconnecting.
 */
export function connect(io, { url, name, listeners }) {
  let urls = [url];
  let socket;

  function open(current) {
    socket = io(current, {
      auth: { name },
      transports: ['websocket'],
      forceNew: true,
      reconnection: false, // Socket.IO would only ever retry the same server.
      timeout: timeoutMs,
    });
    for (const event of ['welcome', 'message', 'users']) socket.on(event, listeners[event]);
    socket.on('servers', (live) => {
      // Try the other live servers first, then this one, and then those that may come back.
      const after = live.indexOf(current) + 1;
      urls = [...new Set([...live.slice(after), ...live.slice(0, after), ...urls])];
    });

    function moveOn() {
      socket.off().disconnect();
      const next = urls.shift();
      urls.push(next);
      // The jitter keeps the users of a dead server from all arriving at once.
      setTimeout(() => open(next), 250 + Math.random() * 500);
    }
    socket.on('connect_error', moveOn);
    socket.on('disconnect', async () => {
      await listeners.lost();
      moveOn();
    });
  }
  open(url);

  return {
    /** Resolves to whether the server confirmed the message. If not, it may still have been sent. */
    async say(text) {
      if (!socket.connected) return false;
      return socket
        .timeout(timeoutMs)
        .emitWithAck('say', text)
        .catch(() => false);
    },
  };
}
