"""Search: the user's queries, answers to peers' queries, and the search for experts.

A newcomer should start with `service.py`. From top to bottom: `peers` asks and answers, and `presenting`
builds the results. Both work on `query_state`. Below it, `meaning` ranks by embeddings, `passages` picks
what to quote, and `matching` finds and ranks by words.
"""
