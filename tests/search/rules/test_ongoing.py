"""The budget of a search that keeps looking, and the rule for a good result."""

from hypothesis import given
from hypothesis import strategies as st

from pkn_protocol.search.best_part import judge_coverage, terms_among
from pkn_protocol.search.names import Name
from pkn_protocol.search.ongoing import LATE_NODES, is_good_result, late_budget
from pkn_protocol.search.query import parse_query
from pkn_protocol.search.scoring import Statistics


@given(st.lists(st.booleans(), max_size=150))
def test_late_queries_share_one_budget_in_which_friends_come_first(are_friends):
    nodes_left = LATE_NODES
    asked_friends = 0
    for is_friend in are_friends:
        other_friends = sum(are_friends) - asked_friends - is_friend
        if budget := late_budget(nodes_left, other_friends, is_friend=is_friend, may_forward=True):
            nodes_left -= 1 + budget.nodes
            asked_friends += is_friend
    assert nodes_left >= 0
    assert asked_friends == min(sum(are_friends), LATE_NODES)


def test_a_good_result_has_all_words_or_most_of_them_in_its_title():
    query = parse_query("the vacuum pump oil change", ["en"])
    statistics = Statistics(100, 50.0, (5,) * len(query.terms))
    stems = {term.word: term.stems for term in query.terms}
    score = 0.5 * sum(statistics.weights())
    three = stems["vacuum"] | stems["pump"] | stems["oil"]
    in_title = dict.fromkeys(three, max(Name))

    def is_good(found, names, score, length=50):
        terms = terms_among(query, found)
        coverage = judge_coverage(
            query, statistics, length=length, anywhere=terms, in_part={0}, is_best_part=True
        )
        return is_good_result(query, statistics, coverage, names, score)

    assert not is_good(query.stems, {}, 2 * score, length=5000)
    assert is_good(three | stems["change"], {}, 0.1)
    assert is_good(three, in_title, 1.2 * score)
    assert not is_good(three, {}, score)
    assert not is_good(stems["oil"], in_title, 2 * score)
