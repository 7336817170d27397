"""How large a Kubernetes cluster a store carries.

``search`` chooses each step from the steps before it and ``answer`` draws the conclusion; both are pure. ``testbed``
measures a step on real servers, and ``running`` connects the two. Text, page and gate need only a stored ``result``.
"""
