"""What each hit has of a query. Sources, signals and screens all ask here, so it is judged once."""
