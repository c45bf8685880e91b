"""The parts of `database_faults.py`, `state_faults.py` and `changes_policies.py`."""
