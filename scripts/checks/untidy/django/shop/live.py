from uuid import uuid4

from django import forms
from waxwing_client.django import FormErrors, Live, event


class OrderForm(forms.Form):
    company = forms.CharField(min_length=3)
    plan = forms.ChoiceField(choices=[("small", "Small"), ("large", "Large")])


class CostForm(forms.Form):
    uuid = forms.UUIDField(initial=uuid4, widget=forms.HiddenInput)
    title = forms.CharField()


class Shop(Live):
    template = "shop.html"
    errors: FormErrors = FormErrors()
    product: str = "small-yearly"
    count: int = 1
    notes: str = ""

    def form(self):
        return self.errors.show(OrderForm())

    def rows(self):
        return forms.formset_factory(CostForm, extra=self.count)()

    @event
    def note(self, what: str):
        self.notes += f"{what};"

    @event
    def search(self, form):
        self.notes += f"{form['words']};"

    @event
    def check(self, form):
        self.errors.check(form, OrderForm)
        self.product = f"{form['plan']}-yearly"

    @event
    def order(self, form):
        if self.errors.check(form, OrderForm):
            self.notes += f"{form['product']};"

    @event
    def add_row(self):
        self.count += 1

    @event
    def save(self, form):
        self.notes += "".join(f"{form[f'form-{row}-title']};" for row in range(self.count))
