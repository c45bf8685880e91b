"""These tests need no nodes: `Fake` replaces the client, and `LivePage` the browser."""

import time
from collections.abc import Iterator
from contextlib import ExitStack
from tempfile import TemporaryDirectory
from unittest.mock import patch
from urllib.parse import urlsplit
from uuid import uuid4

from django.contrib.auth.models import User
from django.core.files.uploadedfile import SimpleUploadedFile
from django.test import Client, TestCase
from waxwing_client import WaxwingError
from waxwing_client.django import Refused, use
from waxwing_client.django.testing import LivePage, capture_pieces
from waxwing_client.testing import Fake

from .forms import SignupForm
from .jobs import answer as write_answer
from .jobs import end_interrupted_answers, repeat_removals, report, welcome
from .models import Answer, Card, Profile, Report, Stage, Team


class TeamTests(TestCase):
    def setUp(self) -> None:
        self.addCleanup((stack := ExitStack()).close)
        self.waxwing = stack.enter_context(use(Fake()))
        stack.enter_context(self.settings(MEDIA_ROOT=stack.enter_context(TemporaryDirectory())))
        self.ann = User.objects.create_user("ann")
        self.client.force_login(self.ann)
        self.url = self.client.post("/", {"team": "Birds"}).url
        self.team = Team.objects.get()
        self.form = LivePage.of(self.client.get(self.url), "NewCard")
        self.board = LivePage.of(self.client.get(self.url), "Board")

    def open(self, card: Card) -> LivePage:
        return LivePage.of(self.client.get(f"{self.url}/cards/{card.pk}"), "Pane")

    def add(self, title: str, team: Team | None = None) -> Card:
        return Card.objects.create(team=team or self.team, author=self.ann, title=title)

    def assert_follows(self, page: LivePage) -> None:
        """Assert that the last message renders this part."""
        last = self.waxwing.messages_of(self.team.namespace)[-1]
        self.assertIn(last.topic, page.answer["topics"])

    def test_double_click_creates_one_team(self) -> None:
        self.assertRedirects(self.client.post("/", {"team": "Birds"}), self.url)
        self.client.force_login(self.team.members.create(username="bob"))
        self.assertNotEqual(self.client.post("/", {"team": "Birds"}).url, self.url)

    def test_mistakes_get_the_pages_of_this_site(self) -> None:
        with self.settings(DEBUG=True), self.assertLogs("django"):
            invitation = self.client.get(f"/invite/{uuid4()}")
            logout = Client(enforce_csrf_checks=True).post("/logout")
        self.assertContains(invitation, "ask a member", status_code=404)
        self.assertContains(logout, "This form has expired", status_code=403)

    def test_new_user_joins_by_invitation(self) -> None:
        invitation = f"/invite/{self.team.invitation}"
        with self.settings(APP_URL=urlsplit("https://example.com")):
            self.assertContains(self.client.get(self.url), f"https://example.com{invitation}")
        self.client.logout()
        self.assertRedirects(self.client.get(invitation), f"/login?next={invitation}")
        bob = {"username": "bob", "password": "seven green kettles"}
        self.assertRedirects(self.client.post(f"/signup?next={invitation}", bob), invitation)
        self.assertEqual(self.client.get(self.url).status_code, 404)
        self.assertRedirects(self.client.post(invitation), self.url)

    def test_leaving_renews_the_invitation(self) -> None:
        self.client.post(f"{self.url}/leave")
        self.assertEqual(self.client.post(f"/invite/{self.team.invitation}").status_code, 404)
        self.team.refresh_from_db()
        self.assertRedirects(self.client.post(f"/invite/{self.team.invitation}"), self.url)

    def test_repeated_job_adds_one_card(self) -> None:
        for _ in range(2):
            welcome(team=self.team.pk, user=self.ann.pk)
        self.assertEqual(Card.objects.get().title, "Say hello to ann")

    def test_report_shows_progress_and_summary(self) -> None:
        job = self.waxwing.enqueue("default", "report", namespace=self.team.namespace)
        Report.objects.create(team=self.team, job=job)
        page = LivePage.of(self.client.get(self.url), "Report")
        self.waxwing.jobs[0] |= {"status": "running", "progress": 40}
        self.assertIn('value="40"', page.render())
        with patch("time.sleep"):
            report(team=self.team.pk)
        self.waxwing.jobs[0]["status"] = "done"
        self.assertIn("0 to do, 0 doing, 0 done", page.render())

    def test_second_window_follows_report_and_assistant(self) -> None:
        for name, event in (("Report", "build"), ("Assistant", "ask"), ("Assistant", "stop")):
            first, second = (LivePage.of(self.client.get(self.url), name) for _ in range(2))
            with patch("teams.live.start_work"):
                first.submit(event, {"question": "Why"})
            self.assert_follows(second)
            self.assertEqual((second.render(), second.answer), (first.render(), first.answer))

    def test_health_needs_no_login_or_known_host(self) -> None:
        self.client.logout()
        self.assertContains(self.client.get("/healthz", headers={"host": "10.0.0.7"}), "ok")

    def test_name_belongs_to_one_user(self) -> None:
        bob = {"username": "Bob", "password": "seven green kettles"}
        self.assertRedirects(self.client.post("/signup", bob), "/")
        self.assertRedirects(self.client.post("/login", bob | {"username": "bOB"}), "/")
        for name, error in (("bob", "is taken"), ("B\N{CYRILLIC SMALL LETTER O}b", "a valid")):
            self.assertContains(self.client.post("/signup", bob | {"username": name}), error)
        self.client.logout()
        with patch.object(SignupForm, "clean_username", return_value="Bob"):  # a double click
            self.assertContains(self.client.post("/signup", bob), "is taken")

    def test_form_checks_the_title(self) -> None:
        self.assertNotIn("Write a title", self.form.change("check", {"title": ""}, ["title"]))
        self.assertIn("at most 80", self.form.change("check", {"title": "x" * 81}))
        self.assertIn("Write a title", self.form.submit("add", {"title": " "}))
        self.assertFalse(Card.objects.exists())

    def test_profile_needs_password_and_real_photo(self) -> None:
        page = LivePage.of(self.client.get(self.url), "Profile")
        self.ann.set_password("kettles")
        self.ann.save()
        png = b"\x89PNG\r\n\x1a\n"
        form = {"about": "<b>Hi", "photo": SimpleUploadedFile("me.png", png, "image/png")}
        self.assertIn("Wrong password.", page.submit("save", form))
        self.assertTrue(page.kept)
        form["password"] = "kettles"
        text = SimpleUploadedFile("me.png", b"text", "image/png")
        self.assertRaises(Refused, page.submit, "save", form | {"photo": text})
        self.assertIn("&lt;b&gt;Hi", page.submit("save", form))
        self.assertEqual(page.flashes, ["Profile saved."])
        self.assertEqual(bytes(Profile.objects.get().photo), png)

    def test_only_the_team_fetches_a_photo(self) -> None:
        key, eve = uuid4(), User.objects.create_user("eve")
        Profile.objects.create(user=self.ann, photo=b"png", photo_type="image/png", photo_key=key)
        self.assertContains(self.client.get(self.url), f'src="{self.url}/photos/{key}"')
        photo = self.client.get(f"{self.url}/photos/{key}")
        self.assertEqual((photo.content, photo["content-type"]), (b"png", "image/png"))
        self.client.force_login(eve)
        other = eve.teams.create(name="Cats").get_absolute_url()
        for path in (f"{self.url}/photos/{key}", f"{other}/photos/{key}", f"{self.url}/export"):
            self.assertEqual(self.client.get(path).status_code, 404)

    def test_answer_streams_only_to_its_user(self) -> None:
        page = LivePage.of(self.client.get(self.url), "Assistant")
        with patch("time.sleep"), capture_pieces() as pieces:
            page.submit("ask", {"question": "Why"})
        topic = page.answer["topics"][-1]
        self.assertRegex(pieces.text(topic), r"^You asked: Why\. 1 2 .* 60$")
        self.assertIn(f'<div id="answer">{pieces.text(topic)}<', page.render())
        self.client.force_login(self.team.members.create(username="bob"))
        other = LivePage.of(self.client.get(self.url), "Assistant")
        self.assertNotIn(topic, other.answer["topics"])

    def test_long_answer_is_complete(self) -> None:
        page = LivePage.of(self.client.get(self.url), "Assistant")
        with patch("teams.jobs.ask_model", return_value=["a"] * 200), capture_pieces():
            self.assertIn(f'"answer">{"a" * 200}<', page.submit("ask", {"question": "Why"}))

    def test_failed_model_ends_the_answer(self) -> None:
        row = Answer.objects.create(team=self.team, user=self.ann)
        with patch("teams.jobs.ask_model", side_effect=OSError), capture_pieces():
            self.assertRaises(OSError, write_answer, id=row.pk)
        self.assertContains(page := self.client.get(self.url), "The answer has failed.")
        self.assertNotContains(page, 'id="stop"')

    def test_stop_keeps_the_shown_words(self) -> None:
        page = LivePage.of(self.client.get(self.url), "Assistant")

        def ask_model(question: str) -> Iterator[str]:
            yield from "abc"
            page.send("stop")
            yield "d"

        with patch("teams.jobs.ask_model", ask_model), capture_pieces() as pieces:
            page.submit("ask", {"question": "Why"})
        answer = Answer.objects.get()
        self.assertEqual((pieces.text(answer.topic), answer.text), ("abc", "abc"))

    def test_restart_ends_answers_only_without_workers(self) -> None:
        answer = Answer.objects.create(team=self.team, user=self.ann)
        for vendor, is_running in (("postgresql", True), ("sqlite", False)):
            database = patch("teams.jobs.connection", vendor=vendor)
            with database, self.captureOnCommitCallbacks(execute=True):
                end_interrupted_answers()
            self.assertEqual(Answer.objects.get().running, is_running)
        [message] = self.waxwing.messages_of(self.team.namespace)
        self.assertEqual(message.topic, answer.topic)

    def test_board_shows_cards_and_people_as_text(self) -> None:
        self.form.submit("add", {"title": "<b>Seeds"})
        self.assertFalse(self.form.kept)
        self.assert_follows(self.board)
        self.board.people = [{"key": "2", "info": {"name": "<i>bob"}}]
        self.assertRegex(self.board.render(), r"(?s)&lt;i&gt;bob.*&lt;b&gt;Seeds")

    def test_search_keeps_the_order_and_links_keep_both(self) -> None:
        cards = [self.add(it) for it in ("Oak seeds", "Nest", "Rye seeds")]
        self.board.patch("?sort=title")
        html = self.board.change("search", {"q": "SEED"})
        self.assertRegex(html, r"(?s)Oak seeds.*Rye seeds")
        self.assertNotIn("Nest", html)
        self.assertIn(f'"{self.url}/cards/{cards[0].pk}?q=SEED&amp;sort=title"', html)

    def test_editor_renames_its_card(self) -> None:
        card, _ = self.add("Seeds"), self.add("Nest")
        self.assertEqual(self.board.send(f"Editor:{card.pk}/toggle").count('name="title"'), 1)
        self.assertIn("Write a title", self.board.submit(f"Editor:{card.pk}/save", {"title": ""}))
        html = self.board.submit(f"Editor:{card.pk}/save", {"title": "Nuts"})
        self.assertRegex(html, r"(?s)>Nest<.*>Nuts<")
        self.assertEqual(self.board.components, {})

    def test_picker_assigns_only_members(self) -> None:
        bob, eve = self.team.members.create(username="bob"), User.objects.create_user("bobby")
        pane = self.open(self.add("Seeds"))
        html = pane.change("Picker/search", {"text": "BO"})
        self.assertEqual([f">{it}</button>" in html for it in (self.ann, bob, eve)], [0, 1, 0])
        for user, assignee in ((bob, bob), (eve, None)):
            pane.send("Picker/choose", id=user.pk)
            self.assertEqual(Card.objects.get().assignee, assignee)

    def test_events_change_only_cards_of_the_team(self) -> None:
        own, foreign = self.add("Seeds"), self.add("Mice", Team.objects.create(name="Cats"))
        for card in (own, foreign):
            self.assertNotIn("Mice", self.open(card).send("move", stage="2"))
        stages = [it.stage for it in Card.objects.order_by("id")]
        self.assertEqual(stages, [Stage.DONE, Stage.TO_DO])
        self.assertRaises(Refused, self.board.submit, f"Editor:{foreign.pk}/save", {"title": "x"})
        for card in (own, foreign):
            (pane := self.open(card)).send("delete")
            self.assertEqual(pane.navigations, [self.url])
        self.assertEqual(list(Card.objects.all()), [foreign])

    def test_page_keeps_its_user_after_a_rename(self) -> None:
        User.objects.update(username="anna")
        self.team.members.add(User.objects.create_user("ann"))
        self.form.submit("add", {"title": "Seeds"})
        self.assertEqual(Card.objects.get().author, self.ann)

    def test_former_member_is_removed_and_cannot_write(self) -> None:
        page = LivePage.of(self.client.get(self.url), "Report")
        profile = LivePage.of(self.client.get(self.url), "Profile")
        assistant = LivePage.of(self.client.get(self.url), "Assistant")
        pane = self.open(card := self.add("Seeds"))
        self.client.post(f"{self.url}/leave")
        self.assertEqual(self.waxwing.removed(self.team.namespace), [(str(self.ann.pk), None)])
        self.assertRaises(Refused, self.form.submit, "add", {"title": "Late"})
        self.assertRaises(Refused, self.board.submit, f"Editor:{card.pk}/save", {"title": "Late"})
        for event in ("move", "assign", "delete"):
            self.assertRaises(Refused, pane.send, event, stage=1)
        self.assertRaises(Refused, page.send, "build")
        self.assertRaises(Refused, profile.submit, "save", {})
        self.assertRaises(Refused, assistant.submit, "ask", {"question": "Why"})

    def test_logout_removes_the_user(self) -> None:
        self.client.post("/logout")
        for namespace in ("default", self.team.namespace):
            self.assertEqual(self.waxwing.removed(namespace), [(str(self.ann.pk), None)])
        self.assertEqual(self.client.get(self.url).status_code, 302)
        self.assertRedirects(self.client.post("/logout"), "/login")  # in a second window

    def test_login_as_another_user_removes_the_first(self) -> None:
        bob = {"username": "bob", "password": "seven green kettles"}
        for path in ("/signup", "/login"):
            self.client.force_login(self.ann)
            self.client.post(path, bob)
        self.assertEqual(self.waxwing.removed(self.team.namespace), [(str(self.ann.pk), None)] * 2)

    def test_removal_repeats_until_all_nodes_confirm(self) -> None:
        with patch.object(Fake, "remove", side_effect=WaxwingError("no node")), self.assertLogs():
            self.assertRedirects(self.client.post("/logout"), "/login")
        self.assertRaisesRegex(Refused, "reload", self.form.submit, "add", {"title": "Late"})
        self.assertRaisesRegex(Refused, "reload", self.form.render)
        self.client.force_login(self.ann)
        LivePage.of(self.client.get(self.url), "NewCard").submit("add", {"title": "New"})
        self.assertEqual(Card.objects.get().title, "New")

        both = ["default", self.team.namespace]
        rounds = ((0, ["b"], both), (1, [], []), (60, [], both), (600, [], []))
        for seconds, unconfirmed, expected in rounds:
            clock = patch("time.time", return_value=time.time() + seconds)
            nodes = patch.object(Fake, "remove", return_value=unconfirmed)
            with clock, nodes as remove, patch("teams.jobs.log"):
                repeat_removals()
            self.assertCountEqual([it.kwargs["namespace"] for it in remove.mock_calls], expected)
