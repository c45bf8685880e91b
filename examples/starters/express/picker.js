// An autocomplete. It calls the parent's `onChoose` with the id of one of the `options`.
import { component, html } from 'waxwing-client';

export const picker = component('Picker', {
  state: { text: '' },
  events: {
    search({ state, form, keepForm }) {
      state.text = form.get('text')?.slice(0, 80).toLowerCase() ?? '';
      keepForm();
    },
    choose({ args, state, payload, resetForm, callParent }) {
      state.text = '';
      resetForm();
      callParent(args.onChoose, { id: payload.id });
    },
  },
  render: ({ args: { label, options }, state, me }) => html`
    <form id="${me}" class="picker" phx-change="${me.search}" phx-submit="${me.search}">
      <input name="text" autocomplete="off" placeholder="${label}" aria-label="${label}">
      ${options.filter((it) => it.name.toLowerCase().includes(state.text)).slice(0, 5).map((it) =>
        html`<button type="button" phx-click="${me.choose}"
          phx-value-id="${it.id}">${it.name}</button> `)}
    </form>`,
});
