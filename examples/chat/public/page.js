import { connect } from './connect.js';

const lineLimit = 500;

const { login, compose } = document.forms;
const status = document.querySelector('#status');
const messages = document.querySelector('#messages');
const userList = document.querySelector('#users');

login.addEventListener('submit', (event) => {
  event.preventDefault();
  login.hidden = true;
  compose.hidden = false;
  compose.elements.text.focus();
  setStatus('connecting', 'Connecting…');
  join(login.elements.user.value.trim());
});

function join(name) {
  const listeners = {
    welcome(server) {
      setStatus('connected', `${name} on ${server}`);
      addLine('notice', `Connected to ${server}.`);
    },
    lost() {
      setStatus('connecting', 'Reconnecting…');
      addLine('notice', 'Connection lost. You will miss what is said until it is back.');
      userList.replaceChildren();
    },
    message: (message) => addLine('message', element('b', message.name), ' ', message.text),
    users(users) {
      const items = users.map((user) => element('li', user.name, element('small', user.server)));
      userList.replaceChildren(...items);
    },
  };
  const chat = connect(window.io, { url: location.origin, name, listeners });

  compose.addEventListener('submit', async (event) => {
    event.preventDefault();
    const text = compose.elements.text.value;
    compose.reset();
    if (!(await chat.say(text))) addLine('notice', `This may not have been sent: ${text}`);
  });
}

function setStatus(state, text) {
  status.className = state;
  status.textContent = text;
  compose.elements.send.disabled = state !== 'connected';
}

function addLine(kind, ...children) {
  const isAtEnd = messages.scrollHeight - messages.scrollTop - messages.clientHeight < 40;
  const line = element('p', ...children);
  line.className = kind;
  messages.append(line);
  if (messages.children.length > lineLimit) messages.firstElementChild.remove();
  if (isAtEnd) messages.scrollTop = messages.scrollHeight;
}

/** `append` inserts strings as text, so nothing that a user types is parsed as HTML. */
function element(tag, ...children) {
  const created = document.createElement(tag);
  created.append(...children);
  return created;
}
