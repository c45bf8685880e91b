// The script of the pages in live.test.mjs. It runs after /v1/live.js.
const seen = (globalThis.seen = []);
globalThis.addEventListener('phx:waxwing:error', ({ detail }) => {
  seen.push(`${detail.event}: ${detail.reason}`);
});

const Ask = {
  mounted() {
    this.handleEvent('asked', ({ number }) => seen.push(`asked ${number}`));
    this.el.addEventListener('click', async () => {
      const { double } = await this.pushEvent('ask', { number: 21 });
      seen.push(`double ${double}`);
    });
  },
};
globalThis.waxwing = { hooks: { Ask } };
