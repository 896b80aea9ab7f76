export { listCommands, type MainOptions, main } from './main/main.js';
