"""The distance, weight and quotas of people, and the leads that friends name."""
