// A form in a dialog, with a password and an upload. The browser holds what the user has typed.
import { randomUUID } from 'node:crypto';
import { html, live } from 'waxwing-client';
import { hasPassword } from './accounts.js';
import { change, forMembers, unlessRemoved } from './board.js';
import { sql } from './db.js';

const aboutOf = (form) => (form.get('about') ?? '').trim();
const errorsOf = (form) => ({
  about: [...aboutOf(form)].length > 500 ? 'Use at most 500 characters.' : '',
});

export const profile = live('profile', {
  state: { errors: {} },
  uploads: { photo: { maxSize: 1_000_000, types: ['image/png', 'image/jpeg'] } },
  events: {
    check: forMembers(({ state, form, keepForm }) => {
      state.errors = errorsOf(form);
      keepForm();
    }),
    save: forMembers(async ({ args, state, user, form, files, keepForm, closeDialog, flash }) => {
      const [account] = await sql`SELECT * FROM users WHERE id = ${user}`;
      const isConfirmed = await hasPassword(account, form.get('password') ?? '');
      state.errors = { ...errorsOf(form), password: isConfirmed ? '' : 'Wrong password.' };
      if (Object.values(state.errors).some(Boolean)) return keepForm();
      // The upload is deleted after this event.
      const [photo] = files.photo;
      const bytes = photo && Buffer.from(await photo.bytes());
      await change(args.team, 'board', async (sql) => { // Open cards show the photo.
        await sql`
          INSERT INTO profiles (owner, about) VALUES (${user}, ${aboutOf(form)})
          ON CONFLICT (owner) DO UPDATE SET about = excluded.about`;
        // Each photo has a new address, so pages load it.
        if (photo) await sql`
          UPDATE profiles SET photo = ${bytes}, photo_type = ${photo.type},
          photo_key = ${randomUUID()} WHERE owner = ${user}`;
      });
      closeDialog('profile-dialog');
      flash('Profile saved.', 'success');
    }),
  },
  render: unlessRemoved(async ({ args, user, state: { errors } }) => {
    const [saved = {}] = await sql`SELECT about, photo_key FROM profiles WHERE owner = ${user}`;
    return html`
      <section class="section">
        <div class="row">
          <h2>Your profile</h2>
          <button id="edit-profile" class="quiet"
            data-waxwing-open="profile-dialog">Edit profile</button>
        </div>
        ${saved.photo_key && html`<img id="photo" class="photo"
          src="/teams/${args.team}/photos/${saved.photo_key}" alt="Your photo">`}
        <p id="about">${saved.about}</p>
      </section>
      <dialog id="profile-dialog" class="panel" aria-label="Your profile"
        onclose="this.querySelector('form').reset()">
        <form id="profile" phx-change="check" phx-submit="save">
          <label>About you
            <textarea name="about" rows="4" aria-describedby="about-error">${saved.about}</textarea>
          </label>
          <p id="about-error" class="error" aria-live="polite">${errors.about}</p>
          <label>Photo (PNG or JPEG, up to 1 MB)
            <input type="file" name="photo" accept="image/png,image/jpeg">
          </label>
          <progress data-waxwing-upload="photo" max="1" value="0" aria-label="Upload"></progress>
          <p data-waxwing-upload-error="photo" class="error" aria-live="polite"></p>
          <label>Your password, to confirm
            <input type="password" name="password" autocomplete="current-password"
              aria-describedby="password-error">
          </label>
          <p id="password-error" class="error" aria-live="polite">${errors.password}</p>
          <button id="save-profile">Save</button>
          <button type="reset" class="quiet" data-waxwing-close="profile-dialog">Close</button>
        </form>
      </dialog>`;
  }),
});
