import { cleanUploads } from 'waxwing-client';
import { repeatRemovals } from './accounts.js';
import { app } from './app.js';
import { endInterruptedAnswers } from './answers.js';

const { APP_URL, HOST = '127.0.0.1', PORT = new URL(APP_URL).port || 8000 } = process.env;
const server = app.listen(Number(PORT), HOST, (error) => {
  if (error) throw new Error(`${error.message}. End the other program, or change APP_URL in .env.`);
  console.log(`waxwing-starter runs at ${APP_URL}`);
  endInterruptedAnswers().catch(console.error);
});
// Deletes the files of forms that were never saved.
setInterval(() => cleanUploads().catch(console.error), 10 * 60 * 1000).unref();
// Makes a logout hold if the nodes were down.
(function repeat() {
  repeatRemovals().catch(console.error).then(() => setTimeout(repeat, 1000).unref());
})();
// The proxy must close an idle connection first, or a request can meet a closed one.
server.keepAliveTimeout = 15 * 60 * 1000;
// Open requests get 2 seconds to complete, so a deployment loses no event.
process.once('SIGTERM', () => {
  server.close();
  setTimeout(() => process.exit(), 2000).unref();
});
